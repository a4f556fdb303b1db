{{- /* Kubernetes replaces a pod whether or not another one is down. That would stop a second voter, and with it the ledger. */}}
{{- $name := include "plimsoll.name" . }}
{{- $isInstalling := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bootstrap" $name) }}
{{- if and (ne (toString .Values.upgradeCheck) "false") (ne .Values.bootstrap "manual") (not $isInstalling) }}
{{- $running := dig "spec" "replicas" 3 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $pods := list }}
{{- range until (int (min $running .Values.replicas)) }}{{ $pods = append $pods (include "plimsoll.host" (list $ .)) }}{{ end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-upgrade-check
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {{- include "plimsoll.labels" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      {{- include "plimsoll.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              seen= down=
              for pod in {{ join " " $pods }}; do
                  cluster=$(timeout 15 plimsoll --url "https://$pod:7171" --output json members)
                  if echo "$cluster" | grep -q '"ledger":{[^}]*"state":"ready"'; then
                      seen=$cluster
                  else
                      down="$down ${pod%%.*}"
                  fi
              done
              # Without a ledger, or cut off from its quorum, these pods cannot cost it a write.
              [ -n "$seen" ] || exit 0

              refuse() {
                  echo "$1, so an upgrade could stop the ledger. To go on, set upgradeCheck=false."
                  exit 1
              }
              [ -z "$down" ] || refuse "The ledger is not ready at$down"
              set -- $(echo "$seen" | grep -o '"voters":[^]]*' | grep -oE '[0-9a-f]{16}')
              [ $# -ge 3 ] || refuse "The ledger has fewer than three voters"
              for voter; do
                  # The node that has answered, or a member in any region that is connected to it.
                  echo "$seen" | grep -q -e "^{\"node_id\":\"$voter\"" -e "\"node_id\":\"$voter\"[^}]*\"connected\":true" ||
                      refuse "The voter $voter is not connected"
              done
          env: {{- include "plimsoll.clientEnv" (list . "admin") | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes:
        {{- include "plimsoll.tlsVolume" . | nindent 8 }}
{{- end }}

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
      {{- include "plimsoll.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              ready= down=
              for pod in {{ join " " $pods }}; do
                  if timeout 15 plimsoll --url "https://$pod:7171" --output json ledger status | grep -q '"state":"ready"'; then
                      ready=$pod
                  else
                      down="$down ${pod%%.*}"
                  fi
              done
              # A ledger that is ready nowhere has no quorum to lose.
              if [ -n "$ready" ] && [ -n "$down" ]; then
                  echo "The ledger is not ready at$down, so an upgrade could stop a second voter. To go on, set upgradeCheck=false."
                  exit 1
              fi
          env: {{- include "plimsoll.clientEnv" (list . "admin") | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes:
        {{- include "plimsoll.tlsVolume" . | nindent 8 }}
{{- end }}

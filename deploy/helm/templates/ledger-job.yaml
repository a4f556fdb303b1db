{{- /* A restored cluster has a ledger. There the job only waits for the nodes, so that the bootstrap lasts until the restore is complete. */}}
{{- if ne (include "plimsoll.bootstrap" .) "never" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "plimsoll.name" . }}-ledger
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  annotations:
    # Also after an upgrade, which completes an installation that has timed out.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  {{- /* The job waits for a restore, which can take any time. */}}
  {{- if not .Values.restore.source }}
  activeDeadlineSeconds: 1800
  {{- end }}
  {{- /* `kubectl apply` neither deletes a hook nor can change a job. Otherwise a failed job stays, for its log. */}}
  {{- if eq .Values.bootstrap "manual" }}
  ttlSecondsAfterFinished: 300
  {{- end }}
  template:
    metadata: {{- include "plimsoll.jobMetadata" . | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "plimsoll.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: ledger
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              {{- if include "plimsoll.sets" (list . "only") }}
              # These nodes have no ledger. The bootstrap lasts until pod 0 is ready.
              until plimsoll --output json cluster members | grep -q '"state":"ready"'; do
                  sleep 2
              done
              {{- else }}
              while true; do
                  plimsoll cluster ledger init
                  case $? in
                      0 | 4) exit 0 ;;  # formed, now or earlier
                      2) exit 2 ;;      # a wrong API token
                  esac
                  sleep 2
              done
              {{- end }}
          env: {{- include "plimsoll.clientEnv" (list . (list 0) "admin") | nindent 12 }}
          resources: {{- include "plimsoll.jobResources" (list . "10m" "32Mi") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes: {{- include "plimsoll.tlsVolume" . | nindent 8 }}
{{- end }}

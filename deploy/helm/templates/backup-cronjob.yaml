{{- $backup := .Values.backup }}
{{- if and $backup.destination (ne $backup.destination "none") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "plimsoll.name" . }}-backup
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A pod that stays pending would block all later backups.
      activeDeadlineSeconds: 72000
      template:
        metadata: {{- include "plimsoll.jobMetadata" . | nindent 10 }}
        spec:
          automountServiceAccountToken: false
          {{- include "plimsoll.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "plimsoll.container" . | nindent 14 }}
              args: [backup, {{ quote $backup.destination }}{{ with $backup.keep }}, --keep, {{ int . | quote }}{{ end }}]
              # The command reads the first pod that is ready. That is usually the same one, so backups are incremental.
              env: {{- include "plimsoll.clientEnv" (list . (until (int .Values.replicas)) "backup") | nindent 16 }}
              {{- with $backup.bucketSecret }}
              envFrom:
                - secretRef:
                    name: {{ quote . }}
              {{- end }}
              resources: {{- include "plimsoll.jobResources" (list . "100m" "128Mi") | nindent 16 }}
              volumeMounts:
                - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
                {{- if $backup.claim }}
                - {name: backups, mountPath: /backups}
                {{- end }}
          volumes:
            {{- include "plimsoll.tlsVolume" . | nindent 12 }}
            {{- with $backup.claim }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ quote . }}
            {{- end }}
{{- end }}

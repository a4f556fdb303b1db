apiVersion: v1
kind: Service
metadata:
  name: {{ include "plimsoll.name" . }}
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "plimsoll.nodeLabels" . | nindent 4 }}
  ports:
    - {name: https, port: 7171, targetPort: https}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "plimsoll.name" . }}-peers
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node must find the others before it is ready.
  publishNotReadyAddresses: true
  selector: {{- include "plimsoll.nodeLabels" . | nindent 4 }}
  ports:
    - {name: https, port: 7171, targetPort: https}
    - {name: peers, port: 7172, targetPort: peers}

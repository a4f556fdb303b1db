apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "plimsoll.name" . }}
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
data:
  plimsoll.toml: {{ quote .Values.config }}

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "plimsoll.name" . }}
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  # Three nodes vote, however many there are, and the ledger needs two of them.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 6 }}

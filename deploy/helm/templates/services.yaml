{{- $name := include "plimsoll.name" . }}
{{- $peers := .Values.peers | default dict -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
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
  name: {{ $name }}-peers
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  {{- with and (not $peers.loadBalancers) $peers.annotations }}
  annotations: {{- include "plimsoll.withBothDnsPrefixes" . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  # A node must find the others before it is ready.
  publishNotReadyAddresses: true
  selector: {{- include "plimsoll.nodeLabels" . | nindent 4 }}
  ports:
    - {name: https, port: 7171, targetPort: https}
    - {name: peers, port: 7172, targetPort: peers}
{{- if $peers.loadBalancers }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $name . }}
{{- $host := printf "%s.%s" $pod $peers.domain }}
{{- $hostname := dict "external-dns.kubernetes.io/hostname" $host "external-dns.alpha.kubernetes.io/hostname" $host }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "plimsoll.labels" $ | nindent 4 }}
  annotations: {{- merge $hostname ($peers.annotations | default dict) | include "plimsoll.withBothDnsPrefixes" | nindent 4 }}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: peers, port: 7172, targetPort: peers}
{{- end }}
{{- end }}

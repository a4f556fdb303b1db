{{- if not .Values.tls.secret }}
{{- if (include "plimsoll.found" . | fromJson).lacksCertManager }}
{{- fail "this Kubernetes cluster has no cert-manager: install cert-manager, or set `tls.secret` to a Secret with your own certificate. See docs/operate/kubernetes.md#certificates" }}
{{- end }}
{{- $name := include "plimsoll.name" . }}
{{- if not .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-ca
  isCA: true
  commonName: {{ $name }} CA
  duration: 87600h
  # With the same key, certificates stay valid when the CA is renewed.
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  ca:
    secretName: {{ $name }}-ca
---
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-tls
  commonName: {{ $name }}
  # It is renewed after two thirds of this time, long before a node warns about its last 30 days.
  duration: 8760h
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  dnsNames:
    - "*.{{ $name }}-peers.{{ .Release.Namespace }}.svc"
    {{- with (.Values.peers).domain }}
    - "*.{{ . }}"
    {{- end }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}
    # For `kubectl port-forward`.
    - localhost
    {{- with .Values.tls.extraNames }}{{ toYaml . | nindent 4 }}{{ end }}
  issuerRef: {{- .Values.tls.issuerRef | default (dict "kind" "Issuer" "name" (printf "%s-ca" $name)) | toYaml | nindent 4 }}
{{- end }}

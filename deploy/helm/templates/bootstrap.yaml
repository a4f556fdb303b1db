{{- /* Pod 0 begins a cluster only if it starts while this ConfigMap has the key `allow`: from the installation until the ledger is formed. */}}
{{- if eq (include "plimsoll.bootstrap" .) "auto" }}
{{- $name := include "plimsoll.name" . }}
{{- /* The claims of an earlier release may hold a cluster. */}}
{{- $hasClaims := false }}
{{- if .Release.IsInstall }}
{{- range until 10 }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}{{ $hasClaims = true }}{{ end }}
{{- end }}
{{- end }}
{{- if not $hasClaims }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation
data:
  allow: "true"
{{- end }}
---
# Helm deletes the ConfigMap of this name before it creates this one, and this one afterwards.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # After the job that forms the ledger.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

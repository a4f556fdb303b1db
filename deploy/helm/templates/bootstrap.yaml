{{- /* Pod 0 begins a cluster only if it starts while this ConfigMap has `allow: "true"`: from the installation until the ledger is formed. */}}
{{- $mode := include "plimsoll.bootstrap" . }}
{{- $found := include "plimsoll.found" . | fromJson }}
{{- if or (eq $mode "auto") (and (eq $mode "never") $found.isVisible) }}
{{- $name := include "plimsoll.name" . }}
{{- /* The claims of an earlier release may hold a cluster. Argo CD sees none, and runs this hook at every sync. */}}
{{- $mayBegin := and (eq $mode "auto") $found.isVisible (not $found.hasClaims) }}
{{- if $mayBegin }}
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
    {{- /* An installation that may not begin a cluster first removes what a failed one has left. */}}
    helm.sh/hook: {{ if not $mayBegin }}pre-install,{{ end }}post-install,post-upgrade,post-rollback,post-delete
    # After the job that forms the ledger.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

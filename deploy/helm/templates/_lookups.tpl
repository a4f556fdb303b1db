{{/*
What the Kubernetes cluster has of this release, as JSON. All lookups are here, so that tests can replace this file.

  isVisible         false with `helm template` and Argo CD, where every lookup is empty. The rest then proves nothing
  hasClaims         whether a claim of a pod exists, perhaps from an earlier release
  lacksCertManager  true only if the cluster is known not to have the kinds of cert-manager
  statefulSet       the StatefulSet, or {}
  pods              the status of each of its pods, by name
*/}}
{{- define "plimsoll.found" -}}
{{- $name := include "plimsoll.name" . }}
{{- /* A list without items is not empty, even if the namespace does not exist yet. */}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
{{- $found := dict "isVisible" (not (empty $claims)) "hasClaims" false "pods" dict }}
{{- range $claims.items }}
{{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}{{ $_ := set $found "hasClaims" true }}{{ end }}
{{- end }}
{{- /* Helm can have lookups and still use its built-in list of APIs. Only the list of a real cluster has kinds. */}}
{{- $apis := .Capabilities.APIVersions }}
{{- $_ := set $found "lacksCertManager" (and $found.isVisible ($apis.Has "apps/v1/StatefulSet") (not ($apis.Has "cert-manager.io/v1"))) }}
{{- $_ := set $found "statefulSet" (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- range until (dig "spec" "replicas" 3 $found.statefulSet | int) }}
{{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}{{ $_ := set $found.pods .metadata.name .status }}{{ end }}
{{- end }}
{{- toJson $found }}
{{- end }}

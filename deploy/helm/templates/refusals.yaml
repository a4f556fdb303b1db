{{- /* Values that the schema accepts one by one, but that cannot work together. */}}
{{- $peers := .Values.peers | default dict }}
{{- $isJoining := eq (include "plimsoll.bootstrap" .) "never" }}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" (include "plimsoll.name" .)) }}
{{- fail "the name of the release must begin with a letter and have no dot, as it becomes the name of a Service" }}
{{- end }}
{{- if and .Values.restore.source (regexMatch "(?m)^\\s*[\"']?engine[\"']?\\s*=" .Values.config) }}
{{- fail "a restore does not read `config`: set the engine as PLIMSOLL_ENGINE in `env`" }}
{{- end }}
{{- if include "plimsoll.sets" (list . "bootstrap") }}
{{- fail "the chart decides which pod may begin a cluster: remove the setting from `config` and `env`, and use the value `bootstrap`" }}
{{- end }}
{{- range .Values.env }}
{{- if has .name (list "ALLOW_BOOTSTRAP" "POD_NAME") }}
{{- fail (printf "the chart decides by %s which pod may begin a cluster: remove it from `env`" .name) }}
{{- end }}
{{- end }}
{{- range $key, $_ := include "plimsoll.nodeLabels" . | fromYaml }}
{{- if or (hasKey ($.Values.podLabels | default dict) $key) (hasKey (($.Values.jobs).podLabels | default dict) $key) }}
{{- fail (printf "the Services and the disruption budget select pods by %s: remove it from `podLabels`" $key) }}
{{- end }}
{{- end }}
{{- if and .Values.region (include "plimsoll.sets" (list . "region")) }}
{{- fail "`region` is set twice: remove it from `config` and `env`" }}
{{- end }}
{{- if and $peers.seeds (not .Values.region) }}
{{- fail "`peers.seeds` needs `region`: voters and copies are spread by it" }}
{{- end }}
{{- if and (or $peers.seeds $peers.loadBalancers) (not $peers.domain) }}
{{- fail "`peers.seeds` and `peers.loadBalancers` need `peers.domain`: other regions cannot resolve the names of this Kubernetes cluster" }}
{{- end }}
{{- if and $peers.seeds (not .Values.tls.secret) (not .Values.tls.issuerRef) }}
{{- fail "`peers.seeds` needs a CA that all regions share: set `tls.secret` or `tls.issuerRef`" }}
{{- end }}
{{- if and $isJoining (not $peers.seeds) }}
{{- fail "`bootstrap: never` needs `peers.seeds`: empty pods would wait for ever" }}
{{- end }}
{{- if and $isJoining .Values.restore.source }}
{{- fail "`restore` begins a new cluster, so it needs `bootstrap: auto` or `manual`. A region that joins others fetches their data" }}
{{- end }}
{{- /* A region that joins others needs no backups of its own. */}}
{{- if not (or .Values.backup.destination $isJoining) }}
{{- fail "set `backup.destination` to s3://BUCKET/FOLDER or a folder below /backups, or to `none` to run without backups: see docs/operate/kubernetes.md#back-up" }}
{{- end }}

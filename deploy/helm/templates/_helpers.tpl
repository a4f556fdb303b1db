{{/* Short enough for the name of a CronJob, with its suffix. */}}
{{- define "plimsoll.name" -}}
{{ ternary .Release.Name (printf "%s-plimsoll" .Release.Name) (contains "plimsoll" .Release.Name) | trunc 45 | trimSuffix "-" }}
{{- end }}

{{/* The DNS name of a pod. Takes the root context and the pod's ordinal. */}}
{{- define "plimsoll.host" -}}
{{- $root := first . }}{{ $name := include "plimsoll.name" $root -}}
{{ $name }}-{{ last . }}.{{ $name }}-peers.{{ $root.Release.Namespace }}.svc
{{- end }}

{{/* A release with the seeds of other regions joins them, unless its values say otherwise. */}}
{{- define "plimsoll.bootstrap" -}}
{{ .Values.bootstrap | default (empty (.Values.peers).seeds | ternary "auto" "never") }}
{{- end }}

{{- define "plimsoll.podName" -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
{{- end }}

{{/* It is read each time that a container starts, and is not set without the ConfigMap. */}}
{{- define "plimsoll.allowBootstrap" -}}
- name: ALLOW_BOOTSTRAP
  valueFrom:
    configMapKeyRef:
      name: {{ include "plimsoll.name" . }}-bootstrap
      key: allow
      optional: true
{{- end }}

{{- define "plimsoll.labels" -}}
app.kubernetes.io/name: plimsoll
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The pods of jobs do not have these labels, so they get no requests and do not count for the disruption budget. */}}
{{- define "plimsoll.nodeLabels" -}}
{{ include "plimsoll.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* The labels and annotations of a job's pod. */}}
{{- define "plimsoll.jobMetadata" -}}
{{- $jobs := .Values.jobs | default dict }}
{{- $annotations := dict }}
{{- /* A job has no metrics, so a scrape would report a node as down. */}}
{{- range $key, $value := .Values.podAnnotations }}
{{- if not (hasPrefix "prometheus.io/" $key) }}{{ $_ := set $annotations $key $value }}{{ end }}
{{- end -}}
labels:
  {{- include "plimsoll.labels" . | nindent 2 }}
  {{- with mergeOverwrite dict (.Values.podLabels | default dict) ($jobs.podLabels | default dict) }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with mergeOverwrite $annotations ($jobs.podAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The resources of a job's container. Takes the root context, and the CPU and the memory that it requests by default. */}}
{{- define "plimsoll.jobResources" -}}
{{- $values := (first .).Values }}
{{- $default := dict "requests" (dict "cpu" (index . 1) "memory" (index . 2)) }}
{{- /* A ResourceQuota refuses each container that does not state what it counts. */}}
{{- with pick (($values.resources).requests | default dict) "ephemeral-storage" }}{{ $_ := merge $default.requests . }}{{ end }}
{{- with pick (($values.resources).limits | default dict) "cpu" "memory" "ephemeral-storage" }}{{ $_ := set $default "limits" . }}{{ end }}
{{- ($values.jobs).resources | default $default | toYaml }}
{{- end }}

{{/* Takes annotations, and gives those for external-dns both prefixes: it reads only the shorter one from its version 0.22 on. */}}
{{- define "plimsoll.withBothDnsPrefixes" -}}
{{- $annotations := deepCopy . }}
{{- range $key, $value := . }}
{{- if regexMatch "^external-dns(\\.alpha)?\\.kubernetes\\.io/" $key }}
{{- range list "external-dns.kubernetes.io" "external-dns.alpha.kubernetes.io" }}
{{- $_ := merge $annotations (dict (printf "%s/%s" . (base $key)) $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $annotations }}
{{- end }}

{{/* The least number of zones. Empty if there is none. */}}
{{- define "plimsoll.minDomains" -}}
{{- if eq .Values.zoneSpread "DoNotSchedule" }}
{{- $default := 3 }}
{{- /* Pods that were placed without a minimum may have their volumes in one zone, and would stay pending with one. */}}
{{- range include "plimsoll.found" . | fromJson | dig "statefulSet" "spec" "template" "spec" "topologySpreadConstraints" list }}
{{- if and (eq .topologyKey "topology.kubernetes.io/zone") (eq .whenUnsatisfiable "DoNotSchedule") (not .minDomains) }}{{ $default = "" }}{{ end }}
{{- end }}
{{- .Values.minDomains | default $default }}
{{- end }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "plimsoll.pod" -}}
# The variables for a Service named plimsoll would look like settings.
enableServiceLinks: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise each start would open all files to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "plimsoll.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The variables for a client. Takes the root context, the ordinals of the pods that it asks, and the key of its API token. */}}
{{- define "plimsoll.clientEnv" -}}
{{- $urls := list }}
{{- range index . 1 }}{{ $urls = append $urls (printf "https://%s:7171" (include "plimsoll.host" (list (first $) .))) }}{{ end -}}
- name: PLIMSOLL_URL
  value: {{ join "," $urls | quote }}
- name: PLIMSOLL_TOKEN
  valueFrom:
    secretKeyRef:
      name: {{ (first .).Values.tokensSecret | quote }}
      key: {{ last . }}
{{ include "plimsoll.trustEnv" . }}
{{- end }}

{{- define "plimsoll.trustEnv" -}}
- name: SSL_CERT_FILE
  value: /etc/plimsoll/tls/ca.pem
# SSL_CERT_FILE alone would replace the public authorities, which a bucket needs.
- name: SSL_CERT_DIR
  value: /etc/ssl/certs
{{- end }}

{{/* The volume with the CA's certificate. A node appends the items of its own certificate and key. */}}
{{- define "plimsoll.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ .Values.tls.secret | default (printf "%s-tls" (include "plimsoll.name" .)) | quote }}
    defaultMode: 0440
    items:
      - key: {{ if .Values.tls.secret }}ca.pem{{ else }}ca.crt{{ end }}
        path: ca.pem
{{- end }}

{{/* Not empty if `config` or `env` has a setting of the nodes. Takes the root context and the name of the setting. */}}
{{- define "plimsoll.sets" -}}
{{- $values := (first .).Values }}{{ $setting := last . }}
{{- /* A key after the first table belongs to that table. */}}
{{- if regexSplit "(?m)^\\s*\\[" $values.config 2 | first | regexMatch (printf "(?m)^\\s*[\"']?%s[\"']?\\s*=" $setting) }}config{{ end }}
{{- range $values.env }}{{ if eq .name (printf "PLIMSOLL_%s" (upper $setting)) }}env{{ end }}{{ end }}
{{- end }}

{{- $name := include "plimsoll.name" . }}
{{- $seeds := list }}
{{- range until 3 }}{{ $seeds = append $seeds (printf "%s:7172" (include "plimsoll.host" (list $ .))) }}{{ end }}
{{- $seeds = concat $seeds ((.Values.peers).seeds | default list) }}
{{- $domain := (.Values.peers).domain | default (printf "%s-peers.%s.svc" $name .Release.Namespace) }}
{{- $restore := .Values.restore }}
{{- /* With `restore` no node begins an empty cluster: pod 0 starts with the data of the backup. */}}
{{- $mayBeginEmpty := and (ne (include "plimsoll.bootstrap" .) "never") (not $restore.source) }}
{{- /* A folder in the volume: its root belongs to root, may be open to all users, and may contain lost+found. */}}
{{- $dataDir := "/var/lib/plimsoll/data" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # Nodes wait for each other when they start. An update replaces one pod at a time, also if another is down: see upgrade-check.yaml.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without it, a pod that is deleted during an update comes back with the old settings.
    rollingUpdate: {partition: 0}
  selector:
    matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "plimsoll.nodeLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ sha256sum .Values.config | quote }}
        {{- with omit (.Values.podAnnotations | default dict) "checksum/config" }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: {{ .Values.serviceAccountToken | default false }}
      {{- include "plimsoll.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 70
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          {{- with include "plimsoll.minDomains" . }}
          minDomains: {{ . }}
          {{- end }}
          labelSelector:
            matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 14 }}
      {{- if $restore.source }}
      initContainers:
        - name: restore
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              if [ "$POD_NAME" = {{ $name }}-0 ] && [ "$ALLOW_BOOTSTRAP" = true ]; then
                  exec plimsoll restore "$SOURCE" --if-empty ${BACKUP:+--backup "$BACKUP"}{{ range $restore.options }} {{ . }}{{ end }}
              fi
          env:
            {{- include "plimsoll.podName" . | nindent 12 }}
            {{- include "plimsoll.allowBootstrap" . | nindent 12 }}
            - name: PLIMSOLL_DATA_DIR
              value: {{ $dataDir }}
            - name: SOURCE
              value: {{ quote $restore.source }}
            - name: BACKUP
              value: {{ quote $restore.backup }}
            {{- include "plimsoll.trustEnv" . | nindent 12 }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $restore.bucketSecret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/plimsoll}
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
            {{- if $restore.claim }}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: plimsoll
          {{- include "plimsoll.container" . | nindent 10 }}
          {{- if $mayBeginEmpty }}
          command: [tini, --, sh, -c]
          args:
            - |
              if [ "$POD_NAME" = {{ $name }}-0 ] && [ "$ALLOW_BOOTSTRAP" = true ]; then
                  export PLIMSOLL_BOOTSTRAP=true
              fi
              exec plimsoll serve --config /etc/plimsoll/config/plimsoll.toml
          {{- else }}
          args: [serve, --config, /etc/plimsoll/config/plimsoll.toml]
          {{- end }}
          env:
            {{- include "plimsoll.podName" . | nindent 12 }}
            {{- if $mayBeginEmpty }}
            {{- include "plimsoll.allowBootstrap" . | nindent 12 }}
            {{- end }}
            - name: PLIMSOLL_BOOTSTRAP
              value: "false"
            {{- with .Values.region }}
            - name: PLIMSOLL_REGION
              value: {{ quote . }}
            {{- end }}
            - name: PLIMSOLL_DATA_DIR
              value: {{ $dataDir }}
            - name: PLIMSOLL_LISTEN
              value: 0.0.0.0:7171
            - name: PLIMSOLL_PEER_LISTEN
              value: 0.0.0.0:7172
            - name: PLIMSOLL_ADVERTISE
              value: $(POD_NAME).{{ $domain }}:7172
            # Always three pods of this release, so that a change of `replicas` restarts no pod.
            - name: PLIMSOLL_SEED
              value: {{ join "," $seeds | quote }}
            - name: PLIMSOLL_TLS
              value: /etc/plimsoll/tls
            - name: PLIMSOLL_HTTPS_CERT
              value: /etc/plimsoll/tls/node.pem
            - name: PLIMSOLL_HTTPS_KEY
              value: /etc/plimsoll/tls/node.key
            # Not a variable: the node sees the Secret change.
            - name: PLIMSOLL_TOKENS_FILE
              value: /etc/plimsoll/tokens/tokens
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: https, containerPort: 7171}
            - {name: peers, containerPort: 7172}
          # It passes when the node has its part in the ledger back, so that no update or drain stops a second voter.
          startupProbe:
            httpGet: {path: /startupz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 10
            # An hour or more: an empty node waits for its cluster, and fetches all data.
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/plimsoll}
            - {name: config, mountPath: /etc/plimsoll/config, readOnly: true}
            - {name: tokens, mountPath: /etc/plimsoll/tokens, readOnly: true}
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
            {{- if .Values.filesSecret }}
            - {name: files, mountPath: /etc/plimsoll/files, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: tokens
          secret:
            secretName: {{ quote .Values.tokensSecret }}
            defaultMode: 0440
            items:
              - {key: tokens, path: tokens}
        {{- include "plimsoll.tlsVolume" . | nindent 8 }}
              - key: {{ if .Values.tls.secret }}node.pem{{ else }}tls.crt{{ end }}
                path: node.pem
              - key: {{ if .Values.tls.secret }}node.key{{ else }}tls.key{{ end }}
                path: node.key
        {{- with .Values.filesSecret }}
        - name: files
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        {{- if and $restore.source $restore.claim }}
        - name: backups
          persistentVolumeClaim:
            claimName: {{ quote $restore.claim }}
            readOnly: true
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}

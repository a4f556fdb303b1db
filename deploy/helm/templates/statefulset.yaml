{{- $name := include "plimsoll.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $name) }}
{{- fail "the name of the release must begin with a letter and have no dot, as it becomes the name of a Service" }}
{{- end }}
{{- if and .Values.restore.source (regexMatch "(?m)^\\s*engine\\s*=" .Values.config) }}
{{- fail "a restore does not read `config`: set the engine as PLIMSOLL_ENGINE in `env`" }}
{{- end }}
{{- $seeds := list }}
{{- range until 3 }}{{ $seeds = append $seeds (include "plimsoll.host" (list $ .)) }}{{ end }}
{{- $restore := .Values.restore }}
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
  # /readyz does not wait for the ledger: give a voter time to catch up before the next one stops.
  minReadySeconds: 15
  selector:
    matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "plimsoll.nodeLabels" . | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum .Values.config | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "plimsoll.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 70
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          labelSelector:
            matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "plimsoll.nodeLabels" . | nindent 14 }}
      initContainers:
        - name: join
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              {{- .Files.Get "join.sh" | trim | nindent 14 }}
          env:
            {{- include "plimsoll.clientEnv" (list . "admin") | nindent 12 }}
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: PLIMSOLL_DATA_DIR
              value: {{ $dataDir }}
            - name: SEEDS
              value: {{ join " " $seeds }}
            {{- if $restore.source }}
            - name: SOURCE
              value: {{ quote $restore.source }}
            - name: BACKUP
              value: {{ quote $restore.backup }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
            {{- end }}
          {{- with and $restore.source $restore.bucketSecret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/plimsoll}
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
            - {name: bootstrap, mountPath: /etc/plimsoll/bootstrap, readOnly: true}
            {{- if and $restore.source $restore.claim }}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- end }}
      containers:
        - name: plimsoll
          {{- include "plimsoll.container" . | nindent 10 }}
          args: [serve, --config, /etc/plimsoll/config/plimsoll.toml]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: PLIMSOLL_DATA_DIR
              value: {{ $dataDir }}
            - name: PLIMSOLL_LISTEN
              value: 0.0.0.0:7171
            - name: PLIMSOLL_PEER_LISTEN
              value: 0.0.0.0:7172
            - name: PLIMSOLL_ADVERTISE
              value: $(POD_NAME).{{ $name }}-peers.{{ .Release.Namespace }}.svc:7172
            # Always three, so that a change of `replicas` restarts no pod.
            - name: PLIMSOLL_SEED
              value: {{ join ":7172," $seeds }}:7172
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
          startupProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
            # This version of Kubernetes ignores minReadySeconds for pods that start in parallel.
            initialDelaySeconds: 15
            {{- end }}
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
        # Not a variable: a pod that waits sees the ConfigMap come and go.
        - name: bootstrap
          configMap:
            name: {{ $name }}-bootstrap
            optional: true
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

{{- /* Kubernetes replaces a pod whether or not another one is down. That would stop a second voter, and with it the ledger. */}}
{{- $name := include "plimsoll.name" . }}
{{- $found := include "plimsoll.found" . | fromJson }}
{{- /* `kubectl apply` and Argo CD would also run the job before the first pod exists. */}}
{{- if and (ne (toString .Values.upgradeCheck) "false") (or $found.isVisible (ne (include "plimsoll.bootstrap" .) "manual")) }}
{{- $pods := list }}{{ $stopped := list }}{{ $removed := list }}
{{- range until (dig "statefulSet" "spec" "replicas" 3 $found | int) }}
{{- $pod := printf "%s-%d" $name . }}
{{- /* Only Kubernetes can tell that a pod does not run: one that does not answer may still vote. */}}
{{- $status := get $found.pods $pod | default dict }}
{{- $isRunning := eq (get $status "phase") "Running" }}
{{- range $status.containerStatuses }}
{{- if and (eq .name "plimsoll") (not (hasKey .state "running")) }}{{ $isRunning = false }}{{ end }}
{{- end }}
{{- $isStopped := and $found.isVisible (not $isRunning) }}
{{- $isRemoved := ge . (int $.Values.replicas) }}
{{- if $isRemoved }}{{ $removed = append $removed $pod }}{{ end }}
{{- if not $isStopped }}{{ $pods = append $pods (include "plimsoll.host" (list $ .)) }}
{{- else if not $isRemoved }}{{ $stopped = append $stopped $pod }}{{ end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-upgrade-check
  labels: {{- include "plimsoll.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # Enough to ask ten silent pods twice.
  activeDeadlineSeconds: 360
  template:
    metadata: {{- include "plimsoll.jobMetadata" . | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "plimsoll.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "plimsoll.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          args:
            - |
              refuse() {
                  echo "$1, so an upgrade could stop the ledger. To go on, set upgradeCheck=false."
                  exit 1
              }
              ids() {
                  echo "$2" | grep -o "\"$1\":[^]]*" | grep -oE '[0-9a-f]{16}'
              }

              ask_pods() {
                  # An election looks like a lost quorum, but ends within seconds.
                  for pause in 0 5 5; do
                      sleep $pause
                      seen= states= silent= absent= removed= down=${STOPPED_PODS:+ $STOPPED_PODS}
                      for host in {{ join " " $pods }}; do
                          pod=${host%%.*}
                          cluster=$(timeout 15 plimsoll --url "https://$host:7171" --output json cluster members) || case $? in
                              2) refuse "The check cannot ask $pod with its admin token and its CA" ;;
                              *) silent="$silent $pod" ;;
                          esac
                          state=$(echo "$cluster" | grep -o '"ledger":{[^}]*' | grep -o '"state":"[a-z_]*"')
                          states=$states$state
                          if [ "$state" = '"state":"ready"' ]; then
                              seen=$cluster
                              absent="$absent $(ids absent_voters "$cluster")"
                          fi
                          case " $REMOVED_PODS " in
                              *" $pod "*) removed="$removed $(echo "$cluster" | grep -oE '^\{"node_id":"[0-9a-f]{16}' | grep -oE '[0-9a-f]{16}')" ;;
                              *) [ "$state" = '"state":"ready"' ] || down="$down $pod" ;;
                          esac
                      done
                      [ -z "$seen$silent" ] && echo "$states" | grep -q -e no_majority -e forming || break
                  done
              }

              # Sets `trouble` to the first finding that may pass by itself, and refuses at once for the others.
              judge() {
                  trouble=
                  if [ -z "$seen" ]; then
                      [ -z "$silent" ] || { trouble="The check gets no answer from$silent"; return; }
                      echo "The ledger is ready at no pod of this release, so the upgrade cannot cost it a write."
                      return
                  fi
                  [ -z "$STOPPED_PODS" ] || refuse "The ledger is not ready at$down"
                  [ -z "$down" ] || { trouble="The ledger is not ready at$down"; return; }
                  set -- $(ids voters "$seen")
                  [ $# -ge 3 ] || refuse "The ledger has fewer than three voters"
                  for voter; do
                      # The node that has answered, or a member in any region that is connected to it.
                      echo "$seen" | grep -q -e "^{\"node_id\":\"$voter\"" -e "\"node_id\":\"$voter\"[^}]*\"connected\":true" ||
                          { trouble="The voter $voter is not connected"; return; }
                      case $removed in *$voter*) refuse "The voter $voter has not left, and the lower number of replicas removes its pod" ;; esac
                  done
                  set -- $absent
                  [ $# = 0 ] || trouble="The voter $1 takes no part in the ledger"
              }

              # Unlike `date`, this needs no program in the image, and ignores steps of the clock.
              uptime_s() {
                  read -r seconds _ < /proc/uptime
                  echo "${seconds%.*}"
              }

              deadline=$(($(uptime_s) + GRACE_S))
              while true; do
                  asked_at=$(uptime_s)
                  ask_pods
                  judge
                  [ -n "$trouble" ] || exit 0
                  [ "$asked_at" -lt "$deadline" ] || refuse "$trouble"
                  echo "$trouble. Trying again, as DNS may still have an old address."
                  sleep 5
              done
          env:
            # A pod returns with a new address, and the DNS of Kubernetes keeps old answers for 30 s by default.
            - name: GRACE_S
              value: "60"
            - name: STOPPED_PODS
              value: {{ join " " $stopped | quote }}
            - name: REMOVED_PODS
              value: {{ join " " $removed | quote }}
            {{- include "plimsoll.clientEnv" (list . (list 0) "admin") | nindent 12 }}
          resources: {{- include "plimsoll.jobResources" (list . "10m" "32Mi") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes:
        {{- include "plimsoll.tlsVolume" . | nindent 8 }}
            # The upgrade may repair an installation that never got its certificate.
            optional: true
{{- end }}

# Reports the deployments of Argo CD: see docs/guides/argo-cd.md. Merge it into the ConfigMap that you have.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-notifications-cm
data:
  service.webhook.plimsoll: |
    url: https://paris.example:7171
    headers:
      - { name: Authorization, value: Bearer $plimsoll-token }
      - { name: Content-Type, value: application/json }
      - { name: Prefer, value: respond-async }

  # The stock trigger on-deployed fires once for each revision, so it misses rollbacks. A rollback also leaves the
  # application OutOfSync, so only a sync of selected resources has to end in Synced.
  #
  # Right after a sync, the health can still be that of the old version. So the sync must be 15 seconds old. The
  # controller evaluates triggers again every minute, even if the application does not change.
  #
  # With oncePer, Argo CD never repeats a notification that has failed. Without it, it misses a sync that it has not seen
  # in progress. So there are both, and the node records the two reports as one.
  trigger.on-running: |
    - when: &running >-
        app.status != nil and app.status.operationState != nil
        and app.status.operationState.phase == 'Succeeded'
        and app.status.health.status == 'Healthy'
        and time.Now().Sub(time.Parse(app.status.operationState.finishedAt)).Seconds() >= 15
        and app.status.operationState.operation.sync.dryRun != true
        and app.status.operationState.operation.sync.manifests == nil
        and (app.status.operationState.operation.sync.resources == nil or app.status.sync.status == 'Synced')
      oncePer: app.status.operationState.finishedAt
      send: [plimsoll-deployed]
    - when: *running
      send: [plimsoll-deployed]

  # After `fail`, Argo CD logs the message, sends nothing, and tries again later.
  template.plimsoll-deployed: |
    webhook:
      plimsoll:
        method: PUT
        path: >-
          /environments/{{ dig "annotations" "plimsoll/environment" .app.metadata.name .app.metadata | urlquery | replace "+" "%20" }}
        body: |
          {{- $image := dig "annotations" "plimsoll/image" "" .app.metadata }}
          {{- $chart := dig "annotations" "plimsoll/chart" "" .app.metadata }}
          {{- $repository := dig "annotations" "plimsoll/repository" "" .app.metadata }}
          {{- if ne (list $image $chart $repository | compact | len) 1 }}
            {{- fail "set exactly one of the annotations plimsoll/image, plimsoll/chart and plimsoll/repository" }}
          {{- end }}
          {{- $result := .app.status.operationState.syncResult }}
          {{- $found := list }}

          {{- if $image }}
            {{- $pattern := printf "^%s([:@][^/]*)?$" (regexQuoteMeta $image) }}
            {{- range $result.resources }}
              {{- if and (not .hookType) (eq (toString .status) "Synced") }}
                {{- range .images }}
                  {{- if regexMatch $pattern . }}{{ $found = append $found . }}{{ end }}
                {{- end }}
              {{- end }}
            {{- end }}
            {{- /* The summary comes second, as it also has the images of old pods. */}}
            {{- if not $found }}
              {{- range dig "summary" "images" list .app.status }}
                {{- if regexMatch $pattern . }}{{ $found = append $found . }}{{ end }}
              {{- end }}
            {{- end }}
          {{- end }}

          {{- $revisions := $result.revisions | default (list $result.revision) }}
          {{- $hydrated := dig "sourceHydrator" "lastSuccessfulOperation" dict .app.status }}
          {{- $url := printf "(?i)[:/]%s([.]git)?/?$" (regexQuoteMeta $repository) }}
          {{- range $index, $source := $result.sources | default (list $result.source) }}
            {{- $revision := index $revisions $index }}
            {{- if eq (toString $source.chart) $chart }}
              {{- /* As the tag of an image, 1.4.2 also stands for v1.4.2. */}}
              {{- $found = append $found (printf "%s:%s" $chart (replace "+" "_" $revision)) }}
            {{- else if and $repository (not $source.chart) (regexMatch $url $source.repoURL) }}
              {{- if eq (toString $hydrated.hydratedSHA) $revision }}{{ $revision = $hydrated.drySHA }}{{ end }}
              {{- $found = append $found (printf "%s@%s" $repository $revision) }}
            {{- end }}
          {{- end }}

          {{- if ne (uniq $found | len) 1 }}
            {{- fail (printf "expected one version of %s, found %v" (or $image $chart $repository) (uniq $found)) }}
          {{- end }}
          {{- $field := empty $repository | ternary "image" "commit" }}
          {{- dict $field (first $found) "deployed_at" .app.status.operationState.finishedAt | toJson }}

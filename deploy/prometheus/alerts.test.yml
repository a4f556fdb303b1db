# Run with `promtool test rules alerts.test.yml`.

rule_files:
  - alerts.yml

tests:
  - name: only the node that cannot fetch for ten minutes alerts, until it can
    interval: 1m
    input_series:
      - series: plimsoll_repository_unreadable{job="plimsoll", instance="eu", tenant="acme", repository="acme/web"}
        values: 1x14 0x5
      - series: plimsoll_repository_unreadable{job="plimsoll", instance="us", tenant="acme", repository="acme/web"}
        values: 1x4 0x15
    alert_rule_test:
      - alertname: PlimsollRepositoryUnreadable
        eval_time: 9m
      - alertname: PlimsollRepositoryUnreadable
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, instance: eu, tenant: acme, repository: acme/web}
            exp_annotations:
              summary: "eu cannot read the repository acme/web of acme: where misses new commits and tags"
              description: >-
                Run `plimsoll repositories` at this node to see the error. Check that the node has git, a valid git_token_file, the
                server's SSH host key, and free disk space. You can replace the token without a restart.
              section: docs/operate/troubleshooting.md#alerts
      - alertname: PlimsollRepositoryUnreadable
        eval_time: 16m

  - name: a conflict alerts once for its tenant after a day, until it is settled
    interval: 1m
    input_series:
      - series: plimsoll_oldest_conflict_age_seconds{job="plimsoll", instance="eu", tenant="acme"}
        values: 85800+60x19 0x5
      - series: plimsoll_oldest_conflict_age_seconds{job="plimsoll", instance="us", tenant="acme"}
        values: 85800+60x19 0x5
      - series: plimsoll_oldest_conflict_age_seconds{job="plimsoll", instance="eu", tenant="other"}
        values: 0+60x25
    alert_rule_test:
      - alertname: PlimsollDecisionLost
        eval_time: 10m
      - alertname: PlimsollDecisionLost
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, tenant: acme}
            exp_annotations:
              summary: "A conflict of the tenant acme has been open for over a day: plimsoll list --conflicted shows it"
              description: >-
                Two writers decided differently without knowing of each other, and the later decision has won. With the tenant's token,
                `plimsoll get ARTIFACT` shows the lost decision, and the commands that keep the status or bring the lost one back.
              section: docs/operate/troubleshooting.md#a-decision-is-lost
      - alertname: PlimsollDecisionLost
        eval_time: 21m

  - name: a job that scrapes without a token alerts once
    interval: 1m
    input_series:
      - series: plimsoll_hidden_series{job="open", instance="eu"}
        values: 4x20
      - series: plimsoll_hidden_series{job="open", instance="us"}
        values: 4x20
      - series: plimsoll_hidden_series{job="with-token", instance="ap"}
        values: 0x20
    alert_rule_test:
      - alertname: PlimsollSeriesHidden
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: open}
            exp_annotations:
              summary: "The job open scrapes without a token for metrics, so some alerts cannot fire"
              description: >-
                The alerts on quotas, repositories, queues, sources and issuers need a token with the scope metrics.
              section: docs/operate/monitoring.md#create-a-token-for-prometheus

  - name: a backlog alerts after a quarter of an hour, until it is handed on
    interval: 1m
    input_series:
      - series: plimsoll_backlog_age_seconds{job="plimsoll", instance="eu"}
        values: 0+60x19 0x5
    alert_rule_test:
      - alertname: PlimsollBacklogWaits
        eval_time: 14m
      - alertname: PlimsollBacklogWaits
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, instance: eu}
            exp_annotations:
              summary: "eu cannot hand on its backlog: other nodes miss these reports"
              description: >-
                `plimsoll status` at this node shows why. Restore the quorum, or finish the upgrade. Keep the node's data directory,
                which holds the only copy.
              section: docs/operate/ledger.md#voters-and-quorum
      - alertname: PlimsollBacklogWaits
        eval_time: 21m

  - name: a backlog alerts before it is full
    interval: 1m
    input_series:
      - series: plimsoll_backlog_reports{job="plimsoll", instance="eu"}
        values: 399x4 400x4 0x4
    alert_rule_test:
      - alertname: PlimsollBacklogLarge
        eval_time: 4m
      - alertname: PlimsollBacklogLarge
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, instance: eu}
            exp_annotations:
              summary: "eu has 400 reports in its backlog, and may soon refuse more"
              description: >-
                Restore the quorum, or finish the upgrade. The node rejects a tenant's forge webhooks at 500 waiting reports, and its
                deploy jobs at 1,000. The alert counts all tenants together.
              section: docs/operate/ledger.md#voters-and-quorum
      - alertname: PlimsollBacklogLarge
        eval_time: 11m

  - name: one refusal alerts for an hour
    interval: 1m
    input_series:
      - series: plimsoll_backlog_refusals_total{job="plimsoll", instance="eu"}
        values: 0x4 1x70
    alert_rule_test:
      - alertname: PlimsollBacklogRefused
        eval_time: 4m
      - alertname: PlimsollBacklogRefused
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, instance: eu}
            exp_annotations:
              summary: "The ledger has refused a report that eu had accepted"
              description: >-
                The report's package may have been deleted. This node logs every refusal, and `plimsoll status` shows your tenant's
                latest. Check what the environment is running, and report it with `plimsoll deployed`.
              section: docs/operate/troubleshooting.md#alerts
      - alertname: PlimsollBacklogRefused
        eval_time: 70m

  - name: a failing URL alerts across a change of the leader, and a badly signed webhook never does
    interval: 1m
    input_series:
      - series: plimsoll_source_failing{job="plimsoll", instance="eu", tenant="acme", kind="version_url", source="production"}
        values: 1x9 0x15
      - series: plimsoll_source_failing{job="plimsoll", instance="us", tenant="acme", kind="version_url", source="production"}
        values: 0x9 1x9 0x5
      - series: plimsoll_source_failing{job="plimsoll", instance="eu", tenant="acme", kind="webhook", source="github"}
        values: 1x25
    alert_rule_test:
      - alertname: PlimsollSourceFailing
        eval_time: 14m
      - alertname: PlimsollSourceFailing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, tenant: acme, kind: version_url, source: production}
            exp_annotations:
              summary: "The version_url of production of acme fails: answers or announcements may be out of date"
              section: docs/operate/troubleshooting.md#a-source-fails
      - alertname: PlimsollSourceFailing
        eval_time: 21m

  - name: a change that waits alerts once, until it is deployed, also if one node misses that
    interval: 1m
    input_series:
      - series: plimsoll_environment_waiting_age_seconds{job="plimsoll", instance="eu", tenant="acme", environment="production"}
        values: 604200+60x80 0x10
      - series: plimsoll_environment_waiting_age_seconds{job="plimsoll", instance="us", tenant="acme", environment="production"}
        values: 604200+60x80 0x10
      - series: plimsoll_environment_waiting_age_seconds{job="plimsoll", instance="ap", tenant="acme", environment="production"}
        values: 604200+60x91
    alert_rule_test:
      - alertname: PlimsollChangeWaits
        eval_time: 65m
      - alertname: PlimsollChangeWaits
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, tenant: acme, environment: production}
            exp_annotations:
              summary: "A change that was merged over a week ago waits for production of acme"
              description: >-
                `plimsoll compare ENVIRONMENT` lists the change first. Deploy it, or check that deployments are still being reported.
                Delete unused environments, and raise the threshold if you release less often.
              section: docs/operate/troubleshooting.md#alerts
      - alertname: PlimsollChangeWaits
        eval_time: 85m

  - name: a panic alerts with the name of its product, although the task restarts between two scrapes
    interval: 1m
    input_series:
      - series: plimsoll_product_failures_total{job="plimsoll", instance="eu", product="repositories"}
        values: 0x4 1x20
      - series: plimsoll_product_failures_total{job="plimsoll", instance="eu", product="ledger"}
        values: 0x25
    alert_rule_test:
      - alertname: PlimsollProductFails
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: plimsoll, instance: eu, product: repositories}
            exp_annotations:
              summary: "A task of repositories has panicked on eu. Posts and cursors go on"
              description: >-
                Please report this bug with the `a thread panicked` log lines. If it recurs, remove the repository, queue or other
                configuration entry named in the log, or turn the ledger off.
              section: docs/operate/ledger.md#turn-the-ledger-on-or-off
      - alertname: PlimsollProductFails
        eval_time: 20m

  - name: probes raise no alert, and do not lower the share of errors
    interval: 1m
    input_series:
      - series: plimsoll_http_requests_total{job="plimsoll", instance="eu", method="GET", route="/healthz", status="5xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="eu", method="GET", route="/readyz", status="5xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="eu", method="GET", route="/startupz", status="5xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="eu", method="GET", route="/projections", status="2xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="us", method="GET", route="/readyz", status="2xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="us", method="GET", route="/projections", status="2xx"}
        values: 0+30x15
      - series: plimsoll_http_requests_total{job="plimsoll", instance="us", method="GET", route="/projections", status="5xx"}
        values: 0+30x15
    alert_rule_test:
      - alertname: PlimsollServerErrors
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll, instance: us}
            exp_annotations:
              summary: "50% of the responses of us are 5xx"
              description: >-
                The log shows the route and status of the failed requests. /readyz explains a 503.
              section: docs/operate/troubleshooting.md#alerts

  - name: files that stay short of copies raise one alert for the cluster, and a replacement raises none
    interval: 1m
    input_series:
      - series: plimsoll_files_short_of_copies{job="plimsoll", instance="eu"}
        values: 80x5 0x5 80x20
      - series: plimsoll_files_short_of_copies{job="plimsoll", instance="us"}
        values: 80x5 0x5 70x20
    alert_rule_test:
      - alertname: PlimsollFilesShortOfCopies
        eval_time: 20m
      - alertname: PlimsollFilesShortOfCopies
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: plimsoll}
            exp_annotations:
              summary: 80 files of packages have too few copies on living members
              description: >-
                Do not stop another node. If fewer members run than blob_copies says, start or replace the dead ones. If you have made
                the cluster smaller on purpose, forget them. Otherwise a member cannot fetch its copies, so check the free disk space of
                each. If no member has a file any more, push its package again.
              section: docs/operate/cluster.md#replace-a-dead-node

  - name: a damaged node raises one alert, and silences none of another node
    interval: 1m
    input_series:
      - series: plimsoll_data_damaged{job="plimsoll", instance="eu"}
        values: 1x10
      - series: plimsoll_ready{job="plimsoll", instance="eu"}
        values: 0x10
      - series: plimsoll_store_failed{job="plimsoll", instance="eu"}
        values: 1x10
      - series: plimsoll_ledger_state{job="plimsoll", instance="eu", state="failed"}
        values: 1x10
      - series: plimsoll_http_requests_total{job="plimsoll", instance="eu", route="/directives", status="5xx"}
        values: 0+9x10
      - series: plimsoll_data_damaged{job="plimsoll", instance="us"}
        values: 0x10
      - series: plimsoll_ready{job="plimsoll", instance="us"}
        values: 0x10
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS)
        eval_time: 9m
        exp_samples:
          - labels: '{alertname="PlimsollDataDamaged", instance="eu"}'
            value: 1
          - labels: '{alertname="PlimsollNotReady", instance="us"}'
            value: 1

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
              section: docs/operate/troubleshooting.md#plimsollrepositoryunreadable
      - alertname: PlimsollRepositoryUnreadable
        eval_time: 16m

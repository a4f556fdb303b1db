# Run with `promtool test rules members.test.yml`. Each query lists the alerts that have fired up to its time.

rule_files:
  - alerts.yml

tests:
  - name: a dead node pages once, even if it reconnects a little after its return
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1x4 0x9 1x5
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x4 stale _x9 1x5
      - series: plimsoll_member_connected{job="p", instance="eu", member="ap1"}
        values: 1x4 0x10 1x4
      - series: plimsoll_regions_missing{job="p", instance="eu"}
        values: 0x4 1x10 0x4
      - series: plimsoll_unheard_seconds{job="p", instance="eu"}
        values: 0x4 60x10 0x4
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 6m
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 7m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1

  - name: a partition between running nodes pages after a minute
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1x20
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x20
      - series: plimsoll_member_connected{job="p", instance="eu", member="ap1"}
        values: 1x4 0x15
      - series: plimsoll_regions_missing{job="p", instance="eu"}
        values: 0x4 1x15
      - series: plimsoll_unheard_seconds{job="p", instance="eu"}
        values: 0x4 60x15
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="PlimsollRegionsMissing", instance="eu"}'
            value: 1
          - labels: '{alertname="PlimsollUnheard", instance="eu"}'
            value: 1

  - name: a node that keeps answering alone is reported, and one whose neighbour restarts is not
    interval: 1m
    input_series:
      - series: plimsoll_answering_alone_seconds{job="p", instance="idle"}
        values: 0+60x20
      - series: plimsoll_writes_answered_alone_total{job="p", instance="idle"}
        values: 1x20
      - series: plimsoll_answering_alone_seconds{job="p", instance="stalling"}
        values: 0x20
      - series: plimsoll_writes_answered_alone_total{job="p", instance="stalling"}
        values: 0+5x20
      - series: plimsoll_answering_alone_seconds{job="p", instance="upgraded"}
        values: 0 60 120 180 0x16
      - series: plimsoll_writes_answered_alone_total{job="p", instance="upgraded"}
        values: 0 50 100 150x17
    promql_expr_test:
      - expr: count by (instance) (last_over_time(ALERTS{alertname="PlimsollAnsweringAlone", alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples:
          - labels: '{instance="idle"}'
            value: 1
          - labels: '{instance="stalling"}'
            value: 1

  - name: a dead node hides neither a partition nor a lost quorum
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1x4 0x15
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x4 stale
      - series: plimsoll_member_connected{job="p", instance="eu", member="ap1"}
        values: 1x4 0x15
      - series: plimsoll_member_connected{job="p", instance="eu", member="us1"}
        values: 1x9 0x10
      - series: plimsoll_regions_missing{job="p", instance="eu"}
        values: 0x4 1x4 2x10
      - series: plimsoll_ledger_state{job="p", instance="eu", state="no_majority"}
        values: 0x9 1x10
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 9m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 11m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1
          - labels: '{alertname="PlimsollRegionsMissing", instance="eu"}'
            value: 1
          - labels: '{alertname="PlimsollLedgerNoMajority", instance="eu"}'
            value: 1

  - name: a dead node does not hide a region that is connected and sends nothing
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1x4 0x15
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x4 stale
      - series: plimsoll_member_connected{job="p", instance="eu", member="ap1"}
        values: 1x4 0x15
      - series: plimsoll_member_connected{job="p", instance="eu", member="us1"}
        values: 1x20
      - series: plimsoll_member_lag_seconds{job="p", instance="eu", member="us1"}
        values: 4x9 60+60x10
      - series: plimsoll_regions_missing{job="p", instance="eu"}
        values: 0x4 1x4 2x10
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 11m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1
          - labels: '{alertname="PlimsollRegionsMissing", instance="eu"}'
            value: 1

  - name: a missing region pages if its target flaps
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1 0 1 0 1 0 1 0
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1 stale 1 stale 1 stale 1 stale
      - series: plimsoll_member_connected{job="p", instance="eu", member="ap1"}
        values: 0x7
      - series: plimsoll_regions_missing{job="p", instance="eu"}
        values: 1x7
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 7m
        exp_samples:
          - labels: '{alertname="PlimsollRegionsMissing", instance="eu"}'
            value: 1

  - name: a node with a replaced disk pages under its latest id
    interval: 1m
    input_series:
      - series: up{job="p", instance="ap"}
        values: 1x4 0x15
      - series: plimsoll_build_info{job="p", instance="ap", node="ap0"}
        values: 1 1 stale
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: _ _ 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap", member="ap1"}'
            value: 1

  - name: a target that has never answered pages, unless it belongs to another program
    interval: 1m
    input_series:
      - series: plimsoll_build_info{job="p", instance="eu", node="eu1"}
        values: 1x5
      - series: up{job="p", instance="ap"}
        values: 0x5
      - series: up{job="postgres", instance="db"}
        values: 0x5
    promql_expr_test:
      - expr: count by (alertname, instance, member) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="PlimsollNodeDown", instance="ap"}'
            value: 1

  - name: only the odd member is named, and only once if a failed reload is the cause
    interval: 1m
    input_series:
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="ap", member="eu1", setting="tokens"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="eu", member="ap1", setting="tokens"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="ap", member="us1", setting="tokens"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="us", member="ap1", setting="tokens"}
        values: 1x20
      - series: plimsoll_reload_failed{job="p", instance="ap", setting="tokens"}
        values: 1x20
    promql_expr_test:
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 14m
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 16m
        exp_samples:
          - labels: '{instance="ap", member="ap1", setting="tokens"}'
            value: 1

  - name: an odd member that is not scraped is named by its id
    interval: 1m
    input_series:
      - series: plimsoll_member_setting_differs{job="p", instance="eu", member="ap1", setting="tokens"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="us", member="ap1", setting="tokens"}
        values: 1x20
    promql_expr_test:
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 16m
        exp_samples:
          - labels: '{member="ap1", setting="tokens"}'
            value: 1

  - name: in a tie both members are named
    interval: 1m
    input_series:
      - series: plimsoll_build_info{job="p", instance="ap", node="ap1"}
        values: 1x20
      - series: plimsoll_build_info{job="p", instance="eu", node="eu1"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="ap", member="eu1", setting="tokens"}
        values: 1x20
      - series: plimsoll_member_setting_differs{job="p", instance="eu", member="ap1", setting="tokens"}
        values: 1x20
    promql_expr_test:
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 16m
        exp_samples:
          - labels: '{instance="ap", member="ap1", setting="tokens"}'
            value: 1
          - labels: '{instance="eu", member="eu1", setting="tokens"}'
            value: 1

  - name: a rolling change with ten minutes for each node raises no alert
    interval: 1m
    input_series:
      - series: plimsoll_member_setting_differs{job="p", instance="ap", member="eu1", setting="tokens"}
        values: 1x9 stale
      - series: plimsoll_member_setting_differs{job="p", instance="eu", member="ap1", setting="tokens"}
        values: 1x9 stale
      - series: plimsoll_member_setting_differs{job="p", instance="ap", member="us1", setting="tokens"}
        values: 1x19 stale
      - series: plimsoll_member_setting_differs{job="p", instance="us", member="ap1", setting="tokens"}
        values: 1x19 stale
      - series: plimsoll_member_setting_differs{job="p", instance="eu", member="us1", setting="tokens"}
        values: _x10 1x9 stale
      - series: plimsoll_member_setting_differs{job="p", instance="us", member="eu1", setting="tokens"}
        values: _x10 1x9 stale
    promql_expr_test:
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 40m

  - name: a failed reload alerts at a node that runs alone
    interval: 1m
    input_series:
      - series: plimsoll_build_info{job="p", instance="eu", node="eu1"}
        values: 1x20
      - series: plimsoll_reload_failed{job="p", instance="eu", setting="https_cert"}
        values: 1x20
    promql_expr_test:
      - expr: count by (instance, member, setting) (last_over_time(ALERTS{alertstate="firing", alertname="PlimsollSettingDiffers"}[1h]))
        eval_time: 16m
        exp_samples:
          - labels: '{instance="eu", member="eu1", setting="https_cert"}'
            value: 1

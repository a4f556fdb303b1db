# Alertmanager's configuration for the rules in alerts.yml.
#
# If you have a configuration already, copy `inhibit_rules` into it. Otherwise fill in the two receivers: as they are, they notify nobody.

route:
  receiver: tickets
  # Several nodes that report the same fault cause one notification.
  group_by: [job, alertname]
  routes:
    - matchers: ['severity="critical"']
      receiver: pager

receivers:
  - name: pager # add pagerduty_configs or webhook_configs, for example
  - name: tickets # add email_configs or slack_configs, for example

# These mute only warnings, so they cannot hide a page.
inhibit_rules:
  # What the other members report about a node that is down.
  - source_matchers: ['alertname="PlimsollNodeDown"']
    target_matchers: ['alertname=~"PlimsollMember(Disconnected|Lag|LagGrows|ClockOff)"']
    equal: [job, member]

  # These name no member. If a second member is slow or cut off, the alerts above still name it.
  - source_matchers: ['alertname="PlimsollNodeDown"']
    target_matchers: ['alertname=~"PlimsollStale|PlimsollStalenessUnknown|PlimsollAnsweringAlone"']
    equal: [job]

# Alerts for Prometheus. To learn what to do, read the `description` of an alert, and the `section` of the manual that it names.
#
# Scrape every 30 seconds or more often. Limits that follow from settings are those of deploy/example: change both.
# alertmanager.yml mutes the warnings that follow from a node that is down.

groups:
  # These rules use each other's results, so their order matters.
  - name: plimsoll-members
    rules:
      - record: plimsoll:member:scraped_timestamp_seconds
        expr: max by (job, instance, member) (label_replace(timestamp(plimsoll_build_info), "member", "$1", "node", "(.*)"))

      # The member at each target, even while it is down. The latest wins: a new disk changes the id, and a move the target.
      - record: plimsoll:member:info
        expr: >-
          group by (job, instance, member) (topk by (job, member) (1,
          topk by (job, instance) (1, last_over_time(plimsoll:member:scraped_timestamp_seconds[7d]))))

      # A flapping target is left out, because it may never raise PlimsollNodeDown.
      - record: plimsoll:member:down
        expr: plimsoll:member:info and on (job, instance) (up == 0 unless resets(up[5m]) > 1)

      # PlimsollNodeDown explains all that such a node misses. Alertmanager could not tell this from a partition.
      - record: plimsoll:misses_only_down_nodes
        expr: >-
          group by (job, instance) (plimsoll_member_connected == 0) unless on (job, instance)
          ((plimsoll_member_connected == 0 or plimsoll_member_lag_seconds > 30) unless on (job, member) plimsoll:member:down)

      # Both members of a pair report a difference. The odd one is the member that most others report.
      - record: plimsoll:member:odd_setting
        expr: >-
          group by (job, member, setting) (
          count by (job, member, setting) (plimsoll_member_setting_differs) == on (job, setting) group_left ()
          max by (job, setting) (count by (job, member, setting) (plimsoll_member_setting_differs))
          or (plimsoll_reload_failed == 1) * on (job, instance) group_left (member) plimsoll:member:info)

      # The second line is for a target that has never answered, and leaves out the jobs of other programs.
      - alert: PlimsollNodeDown
        expr: >-
          (up == 0) * on (job, instance) group_left (member) plimsoll:member:info
          or on (job, instance) (up == 0 and on (job) last_over_time(plimsoll_build_info[7d]))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer: start it. If it runs, check the network to it"
          description: >-
            Run `plimsoll status` on another member. If the node is connected there, read the error on Prometheus's Targets page,
            and check port 7171, the certificate and the token. If its machine or disk is lost, replace it. If it was removed,
            remove it from Prometheus's targets.
          section: docs/operate/cluster.md#replace-a-dead-node

      - alert: PlimsollUnheard
        expr: plimsoll_unheard_seconds > 0 unless on (job, instance) plimsoll:misses_only_down_nodes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No other member receives the writes of {{ $labels.instance }}"
          description: >-
            The node will send its writes when it reconnects.
          section: docs/operate/troubleshooting.md#members-do-not-connect

      # The duration lets a neighbour restart. The second line is for a neighbour that keeps stalling and recovering.
      - alert: PlimsollAnsweringAlone
        expr: >-
          plimsoll_answering_alone_seconds > 0
          or increase(plimsoll_writes_answered_alone_total[2m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} acknowledges writes with one copy, because no other member of its region confirms them in time"
          description: >-
            If the node's disk fails now, its last writes are lost. Run `plimsoll status` on it. Start a neighbour that is missing,
            or forget one that is gone for good. A neighbour that runs needs more than 100 ms to confirm a write, so check its disk
            and the network. If it is far away, give it a region of its own.
          section: docs/operate/cluster.md#replace-a-dead-node

      - alert: PlimsollRegionsMissing
        expr: plimsoll_regions_missing > 0 unless on (job, instance) plimsoll:misses_only_down_nodes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} receives nothing from {{ $value }} other regions: start their nodes. If they run, check port 7172"
          description: >-
            `plimsoll status` on this node lists the missing members.
          section: docs/operate/troubleshooting.md#members-do-not-connect

      # The duration lets a rolling change pass. The second line is for a member that is not scraped.
      - alert: PlimsollSettingDiffers
        expr: >-
          plimsoll:member:odd_setting * on (job, member) group_left (instance) plimsoll:member:info
          or on (job, member, setting) plimsoll:member:odd_setting
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.instance $labels.member }} differs from other members in {{ $labels.setting }}, or has failed to reload that setting"
          description: >-
            The alert names the members with the least common value, which may be the correct one during a rollout.
          section: docs/operate/troubleshooting.md#settings-differ

  - name: plimsoll
    rules:
      - alert: PlimsollServerErrors
        expr: >-
          sum by (job, instance) (rate(plimsoll_http_requests_total{status="5xx",route!~"/healthz|/readyz|/startupz"}[5m]))
          / sum by (job, instance) (rate(plimsoll_http_requests_total{route!~"/healthz|/readyz|/startupz"}[5m])) > 0
          unless on (job, instance) plimsoll_data_damaged == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the responses of {{ $labels.instance }} are 5xx"
          description: >-
            The log shows the route and status of the failed requests. /readyz explains a 503.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollCursorSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(plimsoll_http_request_duration_seconds_bucket{route="/projections/{artifact_id}/cursor"}[5m]))) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "1% of the requests for a cursor take more than {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: >-
            Raise cache_mib, and check for other disk and CPU load.
          section: docs/operate/troubleshooting.md#alerts

      # connections_max
      - alert: PlimsollConnectionsNearBound
        expr: plimsoll_http_connections > 0.8 * 19000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open connections: beyond connections_max it answers only probes"
          description: >-
            Send clients to other nodes, or raise connections_max.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollWritesRefused
        expr: >-
          increase(plimsoll_writes_refused_total{problem=~"overloaded|disk-full|quota-exceeded|clock-fenced|unverifiable-ref"}[5m])
          > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses writes: {{ $labels.problem }}"
          section: docs/operate/troubleshooting.md#writes-are-refused

      - alert: PlimsollWriteQueueLong
        expr: plimsoll_write_queue_requests > 1000
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} writes wait for the disk of {{ $labels.instance }}: it is too slow"
          description: >-
            Reduce other disk load, or use a faster disk. Writes fail with 503 once the queue is full.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollDurableStandsStill
        expr: changes(plimsoll_durable_sequence[2m]) == 0 and plimsoll_write_queue_requests > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Writes wait on {{ $labels.instance }}, and none reaches the disk"
          section: docs/operate/troubleshooting.md#the-disk-fails

      - alert: PlimsollStoreFailed
        expr: plimsoll_store_failed == 1 unless on (job, instance) plimsoll_data_damaged == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its disk fails: its log has the cause"
          section: docs/operate/troubleshooting.md#the-disk-fails

      # The alerts for its consequences are silent meanwhile.
      - alert: PlimsollDataDamaged
        expr: plimsoll_data_damaged == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has found damage in its data: check its disk, and repair it"
          section: docs/operate/troubleshooting.md#damaged-data

      # reserve_mib
      - alert: PlimsollDiskNearlyFull
        expr: >-
          plimsoll_disk_free_bytes - plimsoll_disk_needed_bytes - 64 * 1048576 < delta(plimsoll_store_disk_bytes[1d])
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day if the store grows as it did"
          section: docs/operate/troubleshooting.md#the-disk-is-full

      # tenant_transitions_max
      - alert: PlimsollTenantTransitionsNearQuota
        expr: plimsoll_tenant_transitions > 0.8 * 10000000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The tenant {{ $labels.tenant }} has {{ $value }} transitions on {{ $labels.instance }}, near its quota"
          description: >-
            Raise tenant_transitions_max, or undo the writes of a faulty job, which frees their share at once. Deleting artifacts
            frees nothing until they are purged, and nothing at all if they get a status again.
          section: docs/operate/repair.md#a-job-overwrote-statuses

      # tenant_bytes_max_mib
      - alert: PlimsollTenantBytesNearQuota
        expr: plimsoll_tenant_bytes > 0.8 * 4096 * 1048576
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The tenant {{ $labels.tenant }} has {{ $value | humanize1024 }}B of transitions on {{ $labels.instance }}, near its quota"
          description: >-
            Raise tenant_bytes_max_mib. Deleting artifacts frees nothing until they are purged.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollWaitersNearBound
        expr: plimsoll_waiters > 0.8 * 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} requests wait for a change on {{ $labels.instance }}, near the limit"
          description: >-
            The limit is fixed, so send clients to other nodes.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollEventStreamsNearBound
        expr: plimsoll_event_streams - plimsoll_change_feeds > 0.8 * 1024 or plimsoll_change_feeds > 0.95 * plimsoll_tenant_change_feeds_max
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} event streams are open on {{ $labels.instance }}, near the limit"
          description: >-
            If plimsoll_change_feeds is near plimsoll_tenant_change_feeds_max, raise connections_max and the limit of open files.
            The limit of the other streams is fixed, so send their clients to other nodes. Each open console page uses one of those.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollBackupOld
        expr: count by (job) (plimsoll_backup_age_seconds) unless count by (job) (plimsoll_backup_age_seconds < 26 * 3600)
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "No node of {{ $labels.job }} has been backed up for over a day"
          description: >-
            Schedule backups, or read the last backup's log. The backup may have been refused because its node lacks writes. If you
            use snapshots instead, remove this alert.
          section: docs/operate/backup.md#on-a-schedule

      - alert: PlimsollConflicts
        expr: increase(plimsoll_conflicts_total[1h]) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found conflicting writes (rule {{ $labels.rule }}): plimsoll artifacts explain shows them"
          description: >-
            Two nodes resolved a ref differently, or accepted different transitions with the same id. All members choose the same
            winner. To see the losing write, run `plimsoll artifacts explain ARTIFACT` with the tenant's token.
          section: docs/operate/troubleshooting.md#alerts

      # All members report the same conflicts, so one alert for each tenant is enough.
      - alert: PlimsollDecisionLost
        expr: max by (job, tenant) (plimsoll_oldest_conflict_age_seconds) > 24 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A conflict of the tenant {{ $labels.tenant }} has been open for over a day: plimsoll list --conflicted shows it"
          description: >-
            Two writers decided differently without knowing of each other, and the later decision has won. With the tenant's token,
            `plimsoll get ARTIFACT` shows the lost decision, and the commands that keep the status or bring the lost one back.
          section: docs/operate/troubleshooting.md#a-decision-is-lost

  - name: plimsoll-cluster
    rules:
      - alert: PlimsollNotReady
        expr: plimsoll_ready == 0 unless on (job, instance) plimsoll_data_damaged == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not ready: plimsoll status shows its state"
          description: >-
            Look up the state in docs/reference/health.md#states-of-a-node.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollClockFenced
        expr: plimsoll_clock_fenced == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its clock is wrong"
          section: docs/operate/troubleshooting.md#the-clock-is-wrong

      - alert: PlimsollClockStepped
        expr: plimsoll_clock_step_seconds != 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The wall clock of {{ $labels.instance }} was stepped by {{ $value }} s, and the node has not followed"
          description: >-
            If the new time is wrong, correct it before you restart the node. If it is right, correct the other members' clocks too,
            and start or remove any stopped members. A node restarted meanwhile rejects posts until the others adopt the new time.
          section: docs/operate/troubleshooting.md#the-clock-is-wrong

      - alert: PlimsollStampsAhead
        expr: plimsoll_stamps_ahead_seconds > 60
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has timestamps from a clock that was ahead, and refuses what it would put in the wrong order"
          description: >-
            Wait until the timestamps have passed, or correct them with a restore.
          section: docs/operate/troubleshooting.md#the-clock-was-far-ahead

      # It waits longer than PlimsollNodeDown, which inhibits it.
      - alert: PlimsollStale
        expr: plimsoll_staleness_seconds > 30
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "Reads on {{ $labels.instance }} may be {{ $value | humanizeDuration }} old"
          description: >-
            A member is down or slow, so reads may miss its writes. Start or remove it.
          section: docs/operate/cluster.md#replace-a-dead-node

      # NaN is the one value that is not itself.
      - alert: PlimsollStalenessUnknown
        expr: plimsoll_staleness_seconds != plimsoll_staleness_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not reached some member since it started"
          description: >-
            Start or remove that member.
          section: docs/operate/cluster.md#replace-a-dead-node

      - alert: PlimsollCertificateEnds
        expr: plimsoll_certificate_end_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A certificate of {{ $labels.instance }}, in tls or https_cert, expires in {{ $value | humanizeDuration }}"
          description: >-
            The log shows whether to renew the certificate for clients (https_cert) or for peers (tls).
          section: docs/operate/tokens-and-tls.md#renew-certificates

      - alert: PlimsollFactsRefused
        expr: increase(plimsoll_peer_refused_facts_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot apply changes of a member: plimsoll status shows why"
          description: >-
            Nothing is lost. Check `plimsoll status` for a wrong clock on either node, or a full disk on this one.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollConnectionsCut
        expr: increase(plimsoll_peer_connections_made_total[10m]) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} connects to members again and again: something between them cuts connections"
          description: >-
            Find the firewall or proxy that drops connections between members.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollCallersRefused
        expr: increase(plimsoll_peer_callers_refused_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses connections to its peer port: its log has the addresses"
          description: >-
            Reconfigure or stop the rejected peer.
          section: docs/operate/troubleshooting.md#members-do-not-connect

      # A new member and a restored backup do this, too, while they catch up.
      - alert: PlimsollRepairs
        expr: increase(plimsoll_repair_facts_total[10m]) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps finding changes that it had not received"
          description: >-
            This is normal after a restore, or when a member joins. Otherwise, read the log.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollMemberDisconnected
        expr: plimsoll_member_connected == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not connected to {{ $labels.member }} in {{ $labels.region }}"
          description: >-
            Start or remove the member. If it is running, `plimsoll status` shows why it does not connect.
          section: docs/operate/troubleshooting.md#members-do-not-connect

      - alert: PlimsollMemberLagGrows
        expr: deriv(plimsoll_member_lag_changes[5m]) > 0 and plimsoll_member_lag_changes > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} falls behind {{ $labels.member }} in {{ $labels.region }}"
          description: >-
            The member writes faster than this node can replicate. Check the network and this node's disk.
          section: docs/operate/troubleshooting.md#alerts

      # It waits longer than PlimsollNodeDown, which inhibits it.
      - alert: PlimsollMemberLag
        expr: plimsoll_member_lag_seconds > 30
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind {{ $labels.member }} in {{ $labels.region }}"
          description: >-
            The member writes faster than this node can replicate. Check the network and this node's disk.
          section: docs/operate/troubleshooting.md#alerts

      # max_drift_ms
      - alert: PlimsollMemberClockOff
        expr: abs(plimsoll_member_clock_offset_seconds) > 0.5 * 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.member }} in {{ $labels.region }} differs by {{ $value }} s from that of {{ $labels.instance }}"
          section: docs/operate/troubleshooting.md#the-clock-is-wrong

      - alert: PlimsollDamagedFiles
        expr: increase(plimsoll_damaged_files_total[1d]) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} has damaged files of packages"
          section: docs/operate/ledger.md#damaged-files

      # A new node needs some minutes to fetch its files.
      - alert: PlimsollFilesShortOfCopies
        expr: max by (job) (plimsoll_files_short_of_copies) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} files of packages have too few copies on living members"
          description: >-
            Do not stop another node. If fewer members run than blob_copies says, start or replace the dead ones. If you have made
            the cluster smaller on purpose, forget them. Otherwise a member cannot fetch its copies, so check the free disk space of
            each. If no member has a file any more, push its package again.
          section: docs/operate/cluster.md#replace-a-dead-node

      - alert: PlimsollProductFails
        expr: increase(plimsoll_product_failures_total[10m]) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A task of {{ $labels.product }} has panicked on {{ $labels.instance }}. Posts and cursors go on"
          description: >-
            Please report this bug with the `a thread panicked` log lines. If it recurs, remove the repository, queue or other
            configuration entry named in the log, or turn the ledger off.
          section: docs/operate/ledger.md#turn-the-ledger-on-or-off

      - alert: PlimsollIssuerUnreachable
        expr: plimsoll_issuer_failing == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot fetch the keys of {{ $labels.issuer }}, and would miss a rotation"
          description: >-
            The node rejects tokens signed with keys that it has not cached. `plimsoll status` shows the cause. Check the network,
            ca_file and token_file.
          section: docs/operate/short-lived-tokens.md#keys

      # The alerts on tenants, issuers and webhooks depend on these series.
      - alert: PlimsollSeriesHidden
        expr: max by (job) (plimsoll_hidden_series) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.job }} scrapes without a token for metrics, so some alerts cannot fire"
          description: >-
            The alerts on quotas, repositories, queues, sources and issuers need a token with the scope metrics.
          section: docs/operate/monitoring.md#create-a-token-for-prometheus

      - alert: PlimsollLogLinesLost
        expr: increase(plimsoll_log_lines_lost_total[10m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} drops lines of its log: the program that reads it is too slow"
          description: >-
            Repair your log collector, which is slow or hanging.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollLedgerNoMajority
        expr: plimsoll_ledger_state{state="no_majority"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches no quorum: the ledger can only be read there"
          description: >-
            Start the missing voters, or recover the ledger. If all voters are running, check their disks. Syncs that take over
            three seconds can trigger elections and block writes.
          section: docs/operate/ledger.md#recover-the-ledger

      - alert: PlimsollLedgerClosed
        expr: >-
          plimsoll_ledger_state{state=~"failed|apart|upgrade_needed"} == 1
          unless on (job, instance) plimsoll_data_damaged == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not serve the ledger: {{ $labels.state }}"
          description: >-
            The node serves only statuses. Look up the state in docs/reference/health.md#states-of-the-ledger.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollGithubTokenRefused
        expr: increase(plimsoll_github_requests_total{outcome="refused"}[30m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "GitHub refuses a token of {{ $labels.instance }}: states of pull requests come late, or not at all"
          section: docs/operate/troubleshooting.md#github

      - alert: PlimsollGithubUnheard
        expr: >-
          sum without (outcome) (increase(plimsoll_github_requests_total{outcome=~"failed|unanswered"}[30m])) > 0
          unless sum without (outcome) (increase(plimsoll_github_requests_total{outcome=~"changed|unchanged"}[30m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} gets no answer from GitHub: states of pull requests come late, or not at all"
          section: docs/operate/troubleshooting.md#github

      - alert: PlimsollLedgerTwice
        expr: plimsoll_ledger_others == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Split-brain: {{ $labels.instance }} has another ledger than a member of its cluster"
          section: docs/operate/ledger.md#two-ledgers

      # Each node fetches for itself, so each has its own alert.
      - alert: PlimsollRepositoryUnreadable
        expr: plimsoll_repository_unreadable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read the repository {{ $labels.repository }} of {{ $labels.tenant }}: where misses new commits and tags"
          description: >-
            Run `plimsoll repositories` at this node to see the error. Check that the node has git, a valid git_token_file, the
            server's SSH host key, and free disk space. You can replace the token without a restart.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollBacklogWaits
        expr: plimsoll_backlog_age_seconds > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot hand on its backlog: other nodes miss these reports"
          description: >-
            `plimsoll status` at this node shows why. Restore the quorum, or finish the upgrade. Keep the node's data directory,
            which holds the only copy.
          section: docs/operate/ledger.md#voters-and-quorum

      # Reports of forges are refused from 500 of one tenant on, and all others from 1,000.
      - alert: PlimsollBacklogLarge
        expr: plimsoll_backlog_reports >= 400
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} reports in its backlog, and may soon refuse more"
          description: >-
            Restore the quorum, or finish the upgrade. The node rejects a tenant's forge webhooks at 500 waiting reports, and its
            deploy jobs at 1,000. The alert counts all tenants together.
          section: docs/operate/ledger.md#voters-and-quorum

      - alert: PlimsollBacklogRefused
        expr: increase(plimsoll_backlog_refusals_total[1h]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The ledger has refused a report that {{ $labels.instance }} had accepted"
          description: >-
            The report's package may have been deleted. This node logs every refusal, and `plimsoll status` shows your tenant's
            latest. Check what the environment is running, and report it with `plimsoll deployed`.
          section: docs/operate/troubleshooting.md#alerts

      # Only the leader polls, and it can change. Webhooks are left out: anybody can send one with a wrong signature.
      - alert: PlimsollSourceFailing
        expr: max by (job, tenant, kind, source) (plimsoll_source_failing{kind!="webhook"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} of {{ $labels.source }} of {{ $labels.tenant }} fails: answers or announcements may be out of date"
          section: docs/operate/troubleshooting.md#a-source-fails

      # Every node reports every environment. The median makes one alert of them, and ignores a node that is out of date.
      - alert: PlimsollChangeWaits
        expr: quantile by (job, tenant, environment) (0.5, plimsoll_environment_waiting_age_seconds) > 7 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A change that was merged over a week ago waits for {{ $labels.environment }} of {{ $labels.tenant }}"
          description: >-
            `plimsoll compare ENVIRONMENT` lists the change first. Deploy it, or check that deployments are still being reported.
            Delete unused environments, and raise the threshold if you release less often.
          section: docs/operate/troubleshooting.md#alerts

      # Every node reports every queue. The median makes one alert of them, and ignores a node that is out of date.
      - alert: PlimsollValidationHeadWaits
        expr: quantile by (job, tenant, queue) (0.5, plimsoll_validation_head_waiting_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The head of {{ $labels.queue }} of {{ $labels.tenant }} waits though a slot is free"
          description: >-
            Run `plimsoll validation why`, and start a worker or check the workers' output. With GitHub Actions, read the leader's
            log. If no build was requested, run `plimsoll validation ingest`.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollValidationHeadGivenUp
        expr: quantile by (job, tenant, queue) (0.5, plimsoll_validation_head_given_up) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The head of {{ $labels.queue }} of {{ $labels.tenant }} gets no verdict: its builds do not start, or are lost"
          description: >-
            Run `plimsoll validation why`, and repair the workers or the workflow. Polls and ingests retry after a back-off of up to
            an hour. An ingest with force_full retries immediately.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollValidationBranchUnreadable
        expr: quantile by (job, tenant, queue) (0.5, plimsoll_validation_branch_unreadable) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The branch of {{ $labels.queue }} of {{ $labels.tenant }} cannot be read: new commits are not validated"
          description: >-
            `plimsoll validation status` shows the error. Check that the branch exists, and that the leader can read the repository.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollValidationPromotionFailing
        expr: quantile by (job, tenant, queue) (0.5, plimsoll_validation_promotion_failing) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The promoted ref of {{ $labels.queue }} of {{ $labels.tenant }} does not follow the last green commit"
          description: >-
            `plimsoll validation status` shows the error. The token or SSH key needs write access, and the ref's protection rules
            must allow the push. Validation and retries continue.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollValidationWebhookFailing
        expr: sum by (job, webhook) (increase(plimsoll_validation_webhook_deliveries_total{outcome="failed"}[5m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The webhook {{ $labels.webhook }} does not accept events"
          description: >-
            The leader logs `cannot deliver a webhook event` with the cause. Repair the receiver, or correct url or secret_file.
            Each event is retried for an hour, which delays the queue's later events but not its builds.
          section: docs/operate/troubleshooting.md#alerts

      - alert: PlimsollValidationWebhookDropped
        expr: sum by (job, webhook) (increase(plimsoll_validation_webhook_deliveries_total{outcome="dropped"}[1h])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The webhook {{ $labels.webhook }} has missed events"
          description: >-
            Delivery failed for an hour, or too many events were waiting. They are not resent, so the receiver must catch up with
            GET /validation/queues.
          section: docs/operate/troubleshooting.md#alerts

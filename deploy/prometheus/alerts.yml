# Alerting rules for Hydrastore. docs/monitoring.md has a runbook for each alert.
#
#   critical   users cannot log in, or one more failure stops the cluster: page the on-call operator
#   warning    investigate the same day
#
# To test the rules: promtool test rules deploy/prometheus/alerts_test.yml
groups:
  - name: hydrastore
    rules:
      - alert: HydrastoreUnavailable
        expr: (sum by (job) (hydrastore_ready) or sum by (job) (up{job="hydrastore"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node is ready. Logins and session checks fail.
          description: Start the nodes that are down. Run "hydrastore cluster members" on a running node to list them.

      - alert: HydrastoreNoSpareNode
        expr: max by (job) (hydrastore_failures_tolerated) == 0 and max by (job) (hydrastore_members) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: One more failure stops the cluster.
          description: Start the node that is down, or replace it.

      - alert: HydrastoreNodeDown
        expr: up{job="hydrastore"} == 0 or hydrastore_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down or not ready."
          description: Check its process and the end of its log. The other nodes continue to serve.

      - alert: HydrastoreRequestsFail
        expr: |
          sum by (job) (rate(hydrastore_http_requests_total{status=~"5..", route!="/readyz"}[5m]))
            / sum by (job) (rate(hydrastore_http_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests fail."
          description: Search the nodes' logs for 5xx statuses. The log lines include the cause.

      - alert: HydrastoreSlowWrites
        expr: histogram_quantile(0.99, sum by (job, le) (rate(hydrastore_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Logins and logouts are slow. The p99 write latency is {{ $value | humanizeDuration }}.
          description: Check the nodes' disks, CPUs and network. A slow disk also triggers HydrastoreSlowDisk.

      - alert: HydrastoreSlowDisk
        expr: rate(hydrastore_log_write_seconds_total[5m]) / rate(hydrastore_log_writes_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} per write.
          description: Check for other load on this disk, or move the data directory to a faster one.

      - alert: HydrastoreDiskFull
        expr: hydrastore_data_disk_free_bytes < 1e9 + 2 * hydrastore_data_dir_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B left.
          description: Free some space. A node whose disk is full stops.

      - alert: HydrastoreDisksRejectLogins
        expr: max by (job) (hydrastore_disks_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Logins are rejected, because no quorum of nodes has disk space.
          description: Free some space, or start the node that is down. Session checks and logouts still work.

      - alert: HydrastoreSnapshotDamaged
        expr: increase(hydrastore_damaged_snapshots_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found its newest snapshot damaged."
          description: The node replaces it from memory. Check its disk.

      - alert: HydrastoreLeaderYielded
        expr: increase(hydrastore_leader_yields_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gave up leadership, because it was stuck, slow or unreachable."
          description: Check its disk and CPU. Another node leads now.

      - alert: HydrastoreSessionLimit
        expr: max by (job, policy) (hydrastore_session_limit_used) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.policy }}The policy {{ . }}{{ else }}The cluster{{ end }} uses
            {{ $value | humanizePercentage }} of its session limit. At 100% logins are rejected.
          description: Raise the limit, or revoke unneeded sessions. hydrastore user list shows who holds them.

      - alert: HydrastoreMemoryBudget
        expr: max by (job) (hydrastore_user_memory_used) > 0.7
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the memory for users is used. Logins will soon be rejected."
          description: Give the smallest node more memory, give every application a lower, fixed quota, or revoke sessions.

      - alert: HydrastoreAccountRejected
        expr: hydrastore_declared_accounts_rejected > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has rejected an account that {{ $labels.instance }} declares. Its keys may not work."
          description: The node's log names the account and the cause. Correct that, and restart the node.

      - alert: HydrastoreApplicationShare
        expr: |
          sum by (job, application, quota) (
            # a new series, whose first sample may already be above 0
            (hydrastore_redis_quota_exceeded_total
              unless last_over_time(hydrastore_redis_quota_exceeded_total[1h] offset 5m))
              or increase(hydrastore_redis_quota_exceeded_total[5m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "The application {{ $labels.application }} exceeds its share of Redis {{ $labels.quota }}."
          description: Look for leaked connections, many large commands, open transactions or unread replies.

      - alert: HydrastoreApplicationMemory
        expr: |
          max by (job, application) (hydrastore_application_memory_bytes / (hydrastore_application_quota_bytes > 0)) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.application }} uses {{ $value | humanizePercentage }} of its memory quota."
          description: At 100% it loses anonymous sessions, and then its writes fail. Raise its quota, or store less.

      # Not increase(): the counters are replicated, so a restarted node counts old incidents again as it replays the log.
      - alert: HydrastoreApplicationErrors
        expr: |
          max by (job, application, kind)
            (hydrastore_application_incidents_total{kind!~"evicted|stale_write|overloaded"})
            > (
              max by (job, application, kind) (max_over_time(hydrastore_application_incidents_total[5m] offset 15m))
              # a series that is younger than that
              or max by (job, application, kind) (min_over_time(hydrastore_application_incidents_total[15m]))
            )
        labels: {severity: warning}
        annotations:
          summary: Commands of {{ $labels.application }} fail ({{ $labels.kind }}). Its library may hide that.
          description: Run hydrastore app show {{ $labels.application }} for details.

      - alert: HydrastoreOverload
        expr: sum by (job, application, user) (hydrastore_requests_shed_recent) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.application $labels.user "Traffic without a key" }} exceeds its share of the cluster.'
          description: Its requests are being shed. Find out why it sends so many, or give it a cluster of its own.

      - alert: HydrastoreConnectionEvictions
        expr: |
          increase(hydrastore_connection_memory_evictions_total[5m]) > 0
            or increase(hydrastore_socket_buffer_evictions_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} closes client connections for lack of memory."
          description: Its log names the client that holds the most. Correct that client, or give the node more memory.

      - alert: HydrastorePasswordGuessing
        expr: |
          sum by (job) (rate(hydrastore_password_attempts_total{outcome=~"invalid|throttled"}[5m]))
            > 1 + sum by (job) (rate(hydrastore_password_attempts_total{outcome="success"}[5m]))
          or sum by (job) (rate(hydrastore_password_attempts_total{outcome="throttled"}[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Many password attempts fail, because of an attack or an application with an old password.
          description: The audit log lists the users and addresses. Block attacking addresses at your proxy.

      - alert: HydrastoreSessionsUnconfirmed
        expr: max by (job) (hydrastore_unconfirmed_sessions) > 0 or max by (job) (hydrastore_revalidation_delay_seconds) > 300
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An identity provider or a directory does not confirm sessions.
          description: They end within oidc.max_outage or confirmation_lifetime. The log of one node has the cause.

      - alert: HydrastoreClockSkew
        expr: (hydrastore_clock_skew_seconds and hydrastore_raft_leader == 1) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The nodes' clocks differ by {{ $value | humanizeDuration }}.
          description: Fix time synchronization (NTP) on the affected machine. Its log timestamps are wrong.

      - alert: HydrastoreClockJump
        expr: (abs(delta(hydrastore_clock_offset_seconds[1h])) and hydrastore_raft_leader == 1) > 10
        labels: {severity: warning}
        annotations:
          summary: The clocks of most nodes have jumped.
          description: Absolute times have followed them, and no timeout has moved. Check that the clocks are right.

      - alert: HydrastoreCertificateExpiring
        expr: hydrastore_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.listener }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Replace the certificate file. The node reloads it automatically.

      - alert: HydrastoreLogLinesDropped
        expr: increase(hydrastore_dropped_log_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops log lines."
          description: Check the reader of its standard error, such as journald or the container's log driver.

      - alert: HydrastoreAuditWritesFail
        expr: increase(hydrastore_audit_write_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log."
          description: Its log gives the cause. Repair that before you restart the node, or lines can be lost.

      - alert: HydrastoreAuditLinesLost
        expr: increase(hydrastore_audit_lost_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The audit log of {{ $labels.instance }} has a gap.
          description: Check the disk of audit.file, or the reader of standard output.

      - alert: HydrastoreNoBackup
        expr: |
          sum by (job) (increase(hydrastore_backup_pause_seconds_count[26h])) == 0
            and sum by (job) (hydrastore_backup_pause_seconds_count offset 26h) >= 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No backup has run for more than a day.
          description: Check the job that runs "hydrastore backup". Delete this alert if you do not take backups.

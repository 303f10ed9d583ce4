# What an operator of log-ins wants to know. docs/monitoring.md says for each alert what to do.
#
#   critical   people cannot log in, or one more failure stops the cluster: wake somebody
#   warning    look at it today
#
# alerts_test.yml tests them: promtool test rules deploy/prometheus/alerts_test.yml
groups:
  - name: hydrastore
    rules:
      - alert: HydrastoreUnavailable
        expr: (sum by (job) (hydrastore_ready) or sum by (job) (up{job="hydrastore"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node serves. Nobody can log in, and nobody who is logged in is recognized.
          description: Start the nodes that are down. "hydrastore cluster members" on one that runs shows which.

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
          summary: "{{ $labels.instance }} does not serve."
          description: Look whether its process runs, and at the last lines of its log. The other nodes serve meanwhile.

      - alert: HydrastoreRequestsFail
        expr: |
          sum by (job) (rate(hydrastore_http_requests_total{status=~"5..", route!="/readyz"}[5m]))
            / sum by (job) (rate(hydrastore_http_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail."
          description: Search the nodes' logs for the status 5xx. The lines have the reason.

      - alert: HydrastoreSlowWrites
        expr: histogram_quantile(0.99, sum by (job, le) (rate(hydrastore_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Log-ins and log-outs are slow. Of 100 writes one takes {{ $value | humanizeDuration }}.
          description: Look at the nodes' disks, processors and network. A slow disk has an alert of its own.

      - alert: HydrastoreSlowDisk
        expr: rate(hydrastore_log_write_seconds_total[5m]) / rate(hydrastore_log_writes_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a write.
          description: Find out what else uses this disk, or move the data folder to a faster one.

      - alert: HydrastoreDiskFull
        expr: hydrastore_data_disk_free_bytes < 1e9 + 2 * hydrastore_data_dir_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B left.
          description: Free some space. A node whose disk is full stops.

      - alert: HydrastoreSessionLimit
        expr: max by (job) (hydrastore_session_limit_used) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of a limit on sessions is used. At 100% log-ins are refused."
          description: Raise the limit of the policy or the cluster, or end sessions that nobody needs.

      - alert: HydrastoreMemoryBudget
        expr: max by (job) (hydrastore_memory_used_bytes / (hydrastore_memory_budget_bytes > 0)) > 0.9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the memory budget is used. At 100% logins are rejected."
          description: Give the smallest node more memory, or revoke sessions.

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
          max by (job, application, kind) (hydrastore_application_incidents_total{kind!~"evicted|stale_write"})
            > max by (job, application, kind) (max_over_time(hydrastore_application_incidents_total[5m] offset 15m))
        labels: {severity: warning}
        annotations:
          summary: Commands of {{ $labels.application }} fail ({{ $labels.kind }}). Its library may hide that.
          description: Run hydrastore app show {{ $labels.application }} for details.

      - alert: HydrastorePasswordGuessing
        expr: |
          sum by (job) (rate(hydrastore_password_attempts_total{outcome=~"invalid|throttled"}[5m]))
            > 1 + sum by (job) (rate(hydrastore_password_attempts_total{outcome="success"}[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More passwords are wrong than right. Somebody guesses, or an application has an old password.
          description: The audit trail names the users and the addresses. Block an address that guesses at your proxy.

      - alert: HydrastoreClockSkew
        expr: (hydrastore_clock_skew_seconds and hydrastore_raft_leader == 1) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The nodes' clocks differ by {{ $value | humanizeDuration }}.
          description: Repair the time service (NTP) of the machine that is wrong. Its logs show wrong times.

      - alert: HydrastoreCertificateExpiring
        expr: hydrastore_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }} ({{ $labels.listener }}) ends in {{ $value | humanizeDuration }}.
          description: Put a new one in its place. The node uses it at once.

      - alert: HydrastoreNoBackup
        expr: |
          sum by (job) (increase(hydrastore_backup_pause_seconds_count[26h])) == 0
            and sum by (job) (hydrastore_backup_pause_seconds_count offset 26h) >= 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Nobody has made a backup for more than a day.
          description: Look at the service or the job that runs "hydrastore backup". Delete this alert if you want no backups.

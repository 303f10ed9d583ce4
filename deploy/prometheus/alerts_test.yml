# Checks that exactly the expected alerts fire. Run: promtool test rules deploy/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: one node of three stops after 5 minutes, a second after 20, the last after 30
    interval: 1m
    input_series:
      - {series: 'up{job="hydrastore", instance="node1"}', values: "1x29 0x10"}
      - {series: 'up{job="hydrastore", instance="node2"}', values: "1x19 0x20"}
      - {series: 'up{job="hydrastore", instance="node3"}', values: "1x4 0x35"}
      - {series: 'hydrastore_ready{job="hydrastore", instance="node1"}', values: "1x19 0x9 stale"}
      - {series: 'hydrastore_ready{job="hydrastore", instance="node2"}', values: "1x19 stale"}
      - {series: 'hydrastore_ready{job="hydrastore", instance="node3"}', values: "1x4 stale"}
      - {series: 'hydrastore_members{job="hydrastore", instance="node1"}', values: "3x29 stale"}
      - {series: 'hydrastore_failures_tolerated{job="hydrastore", instance="node1"}', values: "1x4 0x24 stale"}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="HydrastoreNodeDown"}', value: 1}
          - {labels: '{alertname="HydrastoreNoSpareNode"}', value: 1}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HydrastoreNodeDown"}', value: 3}
          - {labels: '{alertname="HydrastoreNoSpareNode"}', value: 1}
          - {labels: '{alertname="HydrastoreUnavailable"}', value: 1}
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="HydrastoreNodeDown"}', value: 3}
          - {labels: '{alertname="HydrastoreUnavailable"}', value: 1}

  - name: a healthy single node fires no alert, although it tolerates no failure
    interval: 1m
    input_series:
      - {series: 'up{job="hydrastore", instance="node1"}', values: "1x30"}
      - {series: 'hydrastore_ready{job="hydrastore", instance="node1"}', values: "1x30"}
      - {series: 'hydrastore_members{job="hydrastore", instance="node1"}', values: "1x30"}
      - {series: 'hydrastore_failures_tolerated{job="hydrastore", instance="node1"}', values: "0x30"}
      - {series: 'hydrastore_session_limit_used{job="hydrastore", instance="node1"}', values: "0.5x30"}
      - {series: 'hydrastore_clock_skew_seconds{job="hydrastore", instance="node1"}', values: "0x30"}
      - {series: 'hydrastore_raft_leader{job="hydrastore", instance="node1"}', values: "1x30"}
      - {series: 'hydrastore_data_disk_free_bytes{job="hydrastore", instance="node1"}', values: "2e9x30"}
      - {series: 'hydrastore_data_dir_bytes{job="hydrastore", instance="node1"}', values: "1e8x30"}
      - {series: 'hydrastore_certificate_expiry_timestamp_seconds{job="hydrastore", instance="node1", listener="api"}', values: "9e9x30"}
      - {series: 'hydrastore_log_writes_total{job="hydrastore", instance="node1"}', values: "0+600x30"}
      - {series: 'hydrastore_log_write_seconds_total{job="hydrastore", instance="node1"}', values: "0+6x30"}
      - {series: 'hydrastore_http_requests_total{job="hydrastore", status="200"}', values: "0+600x30"}
      - {series: 'hydrastore_http_requests_total{job="hydrastore", status="503"}', values: "0+1x30"}
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="invalid"}', values: "0+30x30"}
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="success"}', values: "0+30x30"}
      - {series: 'hydrastore_backup_pause_seconds_count{job="hydrastore", instance="node1"}', values: "0x30"}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m}

  - name: resource, latency, error and password alerts
    interval: 1m
    input_series:
      - {series: 'hydrastore_session_limit_used{job="hydrastore", instance="node1"}', values: "0.95x30"}
      - series: 'hydrastore_redis_quota_exceeded_total{job="hydrastore", application="shop", quota="connections"}'
        values: "0+1x30"
      - {series: 'hydrastore_clock_skew_seconds{job="hydrastore", instance="node1"}', values: "3x30"}
      - {series: 'hydrastore_clock_offset_seconds{job="hydrastore", instance="node1"}', values: "0x10 -7200x19"}
      - {series: 'hydrastore_raft_leader{job="hydrastore", instance="node1"}', values: "1x30"}
      - {series: 'hydrastore_data_disk_free_bytes{job="hydrastore", instance="node1"}', values: "2e9x30"}
      - {series: 'hydrastore_data_dir_bytes{job="hydrastore", instance="node1"}', values: "1e9x30"}
      - {series: 'hydrastore_certificate_expiry_timestamp_seconds{job="hydrastore", instance="node1", listener="api"}', values: "86400x30"}
      - {series: 'hydrastore_log_writes_total{job="hydrastore", instance="node1"}', values: "0+60x30"}
      - {series: 'hydrastore_log_write_seconds_total{job="hydrastore", instance="node1"}', values: "0+12x30"}
      - {series: 'hydrastore_commit_seconds_bucket{job="hydrastore", instance="node1", le="0.2"}', values: "0+30x30"}
      - {series: 'hydrastore_commit_seconds_bucket{job="hydrastore", instance="node1", le="0.4"}', values: "0+60x30"}
      - {series: 'hydrastore_commit_seconds_bucket{job="hydrastore", instance="node1", le="+Inf"}', values: "0+60x30"}
      - {series: 'hydrastore_http_requests_total{job="hydrastore", status="200"}', values: "0+600x30"}
      - {series: 'hydrastore_http_requests_total{job="hydrastore", status="503"}', values: "0+60x30"}
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="throttled"}', values: "0+300x30"}
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="success"}', values: "0+30x30"}
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HydrastoreSessionLimit"}', value: 1}
          - {labels: '{alertname="HydrastoreApplicationShare"}', value: 1}
          - {labels: '{alertname="HydrastoreClockSkew"}', value: 1}
          - {labels: '{alertname="HydrastoreClockJump"}', value: 1}
          - {labels: '{alertname="HydrastoreDiskFull"}', value: 1}
          - {labels: '{alertname="HydrastoreCertificateExpiring"}', value: 1}
          - {labels: '{alertname="HydrastoreSlowDisk"}', value: 1}
          - {labels: '{alertname="HydrastoreSlowWrites"}', value: 1}
          - {labels: '{alertname="HydrastoreRequestsFail"}', value: 1}
          - {labels: '{alertname="HydrastorePasswordGuessing"}', value: 1}

  - name: many logins succeed, and one password attempt a second is throttled
    interval: 1m
    input_series:
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="throttled"}', values: "0+60x30"}
      - {series: 'hydrastore_password_attempts_total{job="hydrastore", outcome="success"}', values: "0+600x30"}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="HydrastorePasswordGuessing"}', value: 1}]

  - name: an application loses connections at its share once, in minute 10
    interval: 1m
    input_series:
      - series: 'hydrastore_redis_quota_exceeded_total{job="hydrastore", application="shop", quota="connections"}'
        values: "0x9 270x20"
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="HydrastoreApplicationShare"}', value: 1}]
      - {expr: *firing, eval_time: 20m}

  - name: an application first connects in minute 10, and loses connections before the next scrape
    interval: 1m
    input_series:
      - series: 'hydrastore_redis_quota_exceeded_total{job="hydrastore", application="shop", quota="connections"}'
        values: "_x10 270x20"
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="HydrastoreApplicationShare"}', value: 1}]
      - {expr: *firing, eval_time: 20m}

  - name: a declared account is rejected after a restore in minute 10
    interval: 1m
    input_series:
      - {series: 'hydrastore_declared_accounts_rejected{job="hydrastore", instance="node1"}', values: "0x9 1x20"}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m}
      - expr: *firing
        eval_time: 20m
        exp_samples: [{labels: '{alertname="HydrastoreAccountRejected"}', value: 1}]

  - name: the only backup runs after 10 hours
    interval: 5m
    input_series:
      - {series: 'hydrastore_backup_pause_seconds_count{job="hydrastore"}', values: "0x120 1x400"}
    promql_expr_test:
      - {expr: *firing, eval_time: 35h}
      - expr: *firing
        eval_time: 37h
        exp_samples: [{labels: '{alertname="HydrastoreNoBackup"}', value: 1}]

  - name: an application reaches its quota after 30 minutes, and the budget is exhausted after 60
    interval: 1m
    input_series:
      - {series: 'hydrastore_user_memory_used{job="hydrastore"}', values: "0x10 0.65x49 0.75x30"}
      - {series: 'hydrastore_application_quota_bytes{job="hydrastore", application="shop"}', values: "0x10 750x80"}
      - {series: 'hydrastore_application_memory_bytes{job="hydrastore", application="shop"}', values: "600x30 750x30 9x30"}
      - {series: 'hydrastore_application_incidents_total{job="hydrastore", application="shop", kind="evicted"}', values: "0+9x90"}
      - series: 'hydrastore_application_incidents_total{job="hydrastore", application="shop", kind="out_of_memory"}'
        values: "5x20 2 5x10 6x60" # the dip is a restart
    promql_expr_test:
      - {expr: *firing, eval_time: 9m}
      - {expr: *firing, eval_time: 29m}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HydrastoreApplicationMemory"}', value: 1}
          - {labels: '{alertname="HydrastoreApplicationErrors"}', value: 1}
      - expr: *firing
        eval_time: 80m
        exp_samples: [{labels: '{alertname="HydrastoreMemoryBudget"}', value: 1}]

  - name: an application has earlier incidents when Prometheus starts, and another one after 5 minutes
    interval: 1m
    input_series:
      - series: 'hydrastore_application_incidents_total{job="hydrastore", application="shop", kind="out_of_memory"}'
        values: "5x4 6x30"
    promql_expr_test:
      - {expr: *firing, eval_time: 4m}
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="HydrastoreApplicationErrors"}', value: 1}]
      - {expr: *firing, eval_time: 30m}

  - name: the reader of a node's output stalls after 20 minutes, for 5 minutes
    interval: 1m
    input_series:
      - {series: 'hydrastore_dropped_log_lines_total{job="hydrastore", instance="node1"}', values: "0x20 9+9x5 54x30"}
      - series: 'hydrastore_audit_write_failures_total{job="hydrastore", instance="node1"}'
        values: "0x20 9+9x5 54x30"
      - {series: 'hydrastore_audit_lost_lines_total{job="hydrastore", instance="node1"}', values: "0x20 9+9x5 54x30"}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HydrastoreLogLinesDropped"}', value: 1}
          - {labels: '{alertname="HydrastoreAuditWritesFail"}', value: 1}
          - {labels: '{alertname="HydrastoreAuditLinesLost"}', value: 1}
      - {expr: *firing, eval_time: 45m}

  - name: an application overloads a node from minute 10 to 20
    interval: 1m
    input_series:
      - {series: 'hydrastore_requests_shed_recent{job="hydrastore"}', values: "0x9 stale _x9 0x10"}
      - series: 'hydrastore_requests_shed_recent{job="hydrastore", application="shop"}'
        values: "_x10 100+100x9 stale"
    promql_expr_test:
      - {expr: *firing, eval_time: 9m}
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="HydrastoreOverload"}', value: 1}]
      - {expr: *firing, eval_time: 25m}

  - name: a node evicts connections for their buffers in minute 10, and for their socket buffers in minute 30
    interval: 1m
    input_series:
      - series: 'hydrastore_connection_memory_evictions_total{job="hydrastore", instance="node1"}'
        values: "0x9 40x40"
      - {series: 'hydrastore_socket_buffer_evictions_total{job="hydrastore", instance="node1"}', values: "0x29 3x20"}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m}
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="HydrastoreConnectionEvictions"}', value: 1}]
      - {expr: *firing, eval_time: 20m}
      - expr: *firing
        eval_time: 32m
        exp_samples: [{labels: '{alertname="HydrastoreConnectionEvictions"}', value: 1}]

  - name: an identity provider fails from minute 10 to 40, and revalidation falls behind from minute 50
    interval: 1m
    input_series:
      - {series: 'hydrastore_unconfirmed_sessions{job="hydrastore", instance="node1"}', values: "0x9 7x30 0x40"}
      - {series: 'hydrastore_revalidation_delay_seconds{job="hydrastore", instance="node1"}', values: "1x49 400x30"}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m}
      - expr: *firing
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HydrastoreSessionsUnconfirmed"}', value: 1}]
      - {expr: *firing, eval_time: 45m}
      - expr: *firing
        eval_time: 70m
        exp_samples: [{labels: '{alertname="HydrastoreSessionsUnconfirmed"}', value: 1}]

  - name: disks fail after 20 minutes
    interval: 1m
    input_series:
      - {series: 'hydrastore_disks_full{job="hydrastore", instance="node1"}', values: "0x20 1x10"}
      - {series: 'hydrastore_damaged_snapshots_total{job="hydrastore", instance="node1"}', values: "0x20 1x10"}
      - {series: 'hydrastore_leader_yields_total{job="hydrastore", instance="node1"}', values: "0x20 1x10"}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HydrastoreDisksRejectLogins"}', value: 1}
          - {labels: '{alertname="HydrastoreSnapshotDamaged"}', value: 1}
          - {labels: '{alertname="HydrastoreLeaderYielded"}', value: 1}

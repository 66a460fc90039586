# promtool test rules prometheus-alerts.test.yml
rule_files: [prometheus-alerts.yml]

tests:
  - name: a restart and an election fire no alert
    interval: 1m
    input_series:
      - { series: 'up{job="dhlrs"}', values: 1 0 1x120 }
      - { series: 'dhlrs_problems{kind="no_leader"}', values: 0 0 1 0x120 }
      - { series: 'dhlrs_problems{kind="store_fenced"}', values: 0x120 }
      - { series: 'dhlrs_problems{kind="member_missing"}', values: 0 1 1 1 0x120 }
      - { series: dhlrs_replica_peer_ahead_events, values: 9x5 0x120 }
      - { series: dhlrs_store_ready, values: 0x5 1x120 }
      - { series: dhlrs_topic_running, values: 0x5 1x120 }
      - { series: dhlrs_queue_oldest_job_age_seconds, values: 60x120 }
      - { series: dhlrs_disk_free_bytes, values: 1000000-100x120 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[3h])
        eval_time: 2h
        exp_samples: []

  - name: each lasting fault fires one alert
    interval: 1m
    input_series:
      - { series: 'up{job="dhlrs"}', values: 0x120 }
      - { series: 'dhlrs_problems{kind="no_leader"}', values: 1x120 }
      - { series: 'dhlrs_problems{kind="store_fenced"}', values: 1x120 }
      - { series: 'dhlrs_problems{kind="memory_low"}', values: 1x120 }
      - { series: 'dhlrs_problems{kind="memory_full"}', values: 1x120 }
      - { series: 'dhlrs_problems{kind="member_missing"}', values: 1x120 }
      - { series: 'dhlrs_replica_peer_ahead_events{store="field"}', values: 9x120 }
      - { series: 'dhlrs_store_ready{store="main"}', values: 0x120 }
      - { series: 'dhlrs_topic_running{store="orders"}', values: 0x120 }
      - { series: dhlrs_queue_oldest_job_age_seconds, values: 0+60x120 }
      - { series: dhlrs_disk_free_bytes, values: 1000000-1000x120 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="NodeIsDown"}', value: 1 }
          - { labels: '{alertname="MemberHasNoLeader"}', value: 1 }
          - { labels: '{alertname="StoreRefusesWrites"}', value: 1 }
          - { labels: '{alertname="MemoryIsLow"}', value: 1 }
          - { labels: '{alertname="MemoryIsFull"}', value: 1 }
          - { labels: '{alertname="NodeHasProblems"}', value: 1 }
          - { labels: '{alertname="NodeDoesNotCatchUp"}', value: 3 }
          - { labels: '{alertname="JobsWait"}', value: 1 }
          - { labels: '{alertname="DiskFillsWithinADay"}', value: 1 }

  - name: a job without targets fires an alert
    interval: 1m
    input_series:
      - { series: 'up{job="other"}', values: 0x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="NoNodeIsScraped"}', value: 1 }

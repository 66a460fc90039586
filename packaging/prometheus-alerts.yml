# Alerts for dhlrs nodes. prometheus.yml loads them.
groups:
  - name: dhlrs
    rules:
      - alert: NodeIsDown
        expr: up{job="dhlrs"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}. Check the process and the access token."

      - alert: NoNodeIsScraped
        expr: absent(up{job="dhlrs"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The job dhlrs has no targets."

      - alert: MemberHasNoLeader
        expr: dhlrs_problems{kind="no_leader"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader. It is cut off, or the cluster has lost its quorum."

      - alert: StoreRefusesWrites
        expr: dhlrs_problems{kind="store_fenced"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A store of {{ $labels.instance }} cannot write its log. Check the disk."

      - alert: MemoryIsLow
        expr: dhlrs_problems{kind="memory_low"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} or another member of its cluster needs 80 % of its memory limit."

      - alert: MemoryIsFull
        expr: dhlrs_problems{kind="memory_full"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} or another member of its cluster is at its memory limit. Remove data, or add memory."

      - alert: NodeHasProblems
        expr: dhlrs_problems{kind!~"no_leader|store_fenced|memory_low|memory_full"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.kind }}. `dhlrs status` shows the remedy."

      - alert: NodeDoesNotCatchUp
        expr: dhlrs_replica_peer_ahead_events > 0 or dhlrs_store_ready == 0 or dhlrs_topic_running == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The store {{ $labels.store }} of {{ $labels.instance }} lags, is not ready, or has a broker topic that is not running."

      - alert: JobsWait
        expr: dhlrs_queue_oldest_job_age_seconds > 600
        labels: { severity: warning }
        annotations:
          summary: "A job in the queue {{ $labels.queue }} has waited for a worker for over 10 minutes."

      - alert: DiskFillsWithinADay
        expr: predict_linear(dhlrs_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "At the current rate, the disk of {{ $labels.instance }} will be full within a day."

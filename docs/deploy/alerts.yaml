# Prometheus alert rules. They assume one scrape job for each cluster: replace job="jobs" with yours.
groups:
  - name: raftbare
    rules:
      - alert: RaftbareNodeDown
        expr: up{job="jobs"} == 0 or raftbare_running == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is down. Its log has the reason."

      - alert: RaftbareNoLeader
        expr: max by (job) (raftbare_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} knows a leader. Start the nodes that are down, and keep their data."

      - alert: RaftbareNoNodeUp
        expr: absent(up{job="jobs"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus reaches no node. Check the nodes, and the job name in these rules."

      - alert: RaftbareVoterUnreachable
        expr: raftbare_reachable_voters < raftbare_voters
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not hear all voters. Do not restart a healthy node now."

      - alert: RaftbareMemberCritical
        expr: max by (job, member) (raftbare_member_critical) != 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} would stop without node {{ $labels.member }}, or cannot tell. The /status of any node has the reason."

      - alert: RaftbareTooFewVoters
        expr: max by (job) (raftbare_voters) < 3
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The cluster {{ $labels.job }} tolerates no failure. Add a node, or see why a new node waits."

      - alert: RaftbareNodeHung
        expr: raftbare_problems_by_kind{kind="hung"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} hangs in one call. Take a stack trace before you restart it."

      - alert: RaftbareStatesDiffer
        expr: raftbare_differing_members > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has another state than a member. Its /status names that member."

      - alert: RaftbareNodeDiverged
        expr: max by (job) (raftbare_problems_by_kind{kind=~"diverged|quarantined"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A node of {{ $labels.job }} has diverged from the majority. Run raftbare-ctl doctor before you replace any node."

      - alert: RaftbareDataAtRisk
        expr: raftbare_problems_by_kind{kind=~"store_missing|two_clusters"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.kind }}. Read its /status before you stop a node."

      - alert: RaftbareCertificateExpiring
        expr: raftbare_problems_by_kind{kind=~"certificate_expiring"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} or its witness needs a new certificate soon. Its /status has the file and the date."

      - alert: RaftbareCertificateInvalid
        expr: max by (job) (raftbare_problems_by_kind{kind=~"certificate_invalid|tls_mismatch"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A node of {{ $labels.job }} has invalid TLS files. Restart no node, and run raftbare-ctl doctor."

      - alert: RaftbareRollbackWindow
        expr: raftbare_rollback_window_used_ratio >= 0.5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used half of its rollback window, or more. Finish the upgrade, or read its /status before you roll back."

      - alert: RaftbareProblem
        expr: raftbare_problems_by_kind{kind!="hung"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.kind }}. Its /status has the remedy."

      - alert: RaftbareFrequentElections
        expr: max by (job) (sum without (cause) (increase(raftbare_leader_changes_total{cause!="shutdown"}[15m]))) > 3
        labels: { severity: warning }
        annotations:
          summary: "The leader of {{ $labels.job }} changes often. The /status of any node has the causes."

      - alert: RaftbareSlowWrites
        expr: histogram_quantile(0.99, rate(raftbare_request_seconds_bucket{kind="write"}[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 of writes at {{ $labels.instance }} exceeds 500 ms. Check the disks, the links and the load."

# Each alert must stay silent at minute 10, despite a short or harmless event, and fire for the fault from minute 21.
rule_files: [../../../../docs/deploy/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="jobs",instance="a"}', values: 1x9 0 1x9 0x30 }
    alert_rule_test:
      - { alertname: RaftbareNodeDown, eval_time: 10m }
      - alertname: RaftbareNodeDown
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a }
            exp_annotations:
              summary: a is down. Its log has the reason.

  - interval: 1m
    input_series:
      - { series: 'raftbare_has_leader{job="jobs",instance="a"}', values: 1x9 0 1x9 0x30 }
      - { series: 'raftbare_has_leader{job="jobs",instance="b"}', values: 0x50 }
    alert_rule_test:
      - { alertname: RaftbareNoLeader, eval_time: 10m }
      - alertname: RaftbareNoLeader
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs }
            exp_annotations:
              summary: No node of jobs knows a leader. Start the nodes that are down, and keep their data.

  - interval: 1m
    input_series:
      - { series: 'up{job="jobs",instance="a"}', values: 1x9 0 1x9 0x30 }
      - { series: 'up{job="jobs",instance="b"}', values: 0x50 }
    alert_rule_test:
      - { alertname: RaftbareNoNodeUp, eval_time: 10m }
      - alertname: RaftbareNoNodeUp
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Prometheus reaches no node. Check the nodes, and the job name in these rules.

  - interval: 1m
    input_series:
      - { series: 'raftbare_reachable_voters{job="jobs",instance="a"}', values: 3x9 2 3x9 2x30 }
      - { series: 'raftbare_voters{job="jobs",instance="a"}', values: 3x50 }
    alert_rule_test:
      - { alertname: RaftbareVoterUnreachable, eval_time: 10m }
      - alertname: RaftbareVoterUnreachable
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a }
            exp_annotations:
              summary: a does not hear all voters. Do not restart a healthy node now.

  - interval: 1m
    input_series:
      - { series: 'raftbare_member_critical{job="jobs",instance="a",member="1"}', values: 0x9 1 0x9 1x30 }
    alert_rule_test:
      - { alertname: RaftbareMemberCritical, eval_time: 10m }
      - alertname: RaftbareMemberCritical
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, member: "1" }
            exp_annotations:
              summary: jobs would stop without node 1, or cannot tell. The /status of any node has the reason.

  - interval: 1m
    input_series:
      - { series: 'raftbare_voters{job="jobs",instance="a"}', values: 3x9 2 3x9 2x30 }
      - { series: 'raftbare_voters{job="jobs",instance="b"}', values: 0x50 }
    alert_rule_test:
      - { alertname: RaftbareTooFewVoters, eval_time: 10m }
      - alertname: RaftbareTooFewVoters
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs }
            exp_annotations:
              summary: The cluster jobs tolerates no failure. Add a node, or see why a new node waits.

  - interval: 1m
    input_series:
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="hung"}', values: _x10 1 stale _x9 1x30 }
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="long_work"}', values: 1x50 }
    alert_rule_test:
      - { alertname: RaftbareNodeHung, eval_time: 10m }
      - alertname: RaftbareNodeHung
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs, instance: a, kind: hung }
            exp_annotations:
              summary: a hangs in one call. Take a stack trace before you restart it.

  - interval: 1m
    input_series:
      - { series: 'raftbare_differing_members{job="jobs",instance="a"}', values: 0x20 1x30 }
    alert_rule_test:
      - { alertname: RaftbareStatesDiffer, eval_time: 10m }
      - alertname: RaftbareStatesDiffer
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs, instance: a }
            exp_annotations:
              summary: a has another state than a member. Its /status names that member.

  - interval: 1m
    input_series:
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="diverged"}', values: _x20 1x30 }
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="b",kind="diverged"}', values: _x20 1x30 }
    alert_rule_test:
      - { alertname: RaftbareNodeDiverged, eval_time: 10m }
      - alertname: RaftbareNodeDiverged
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs }
            exp_annotations:
              summary: A node of jobs has diverged from the majority. Run raftbare-ctl doctor before you replace any node.

  - interval: 1m
    input_series:
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="slow_disk"}', values: _x10 1 stale _x9 1x30 }
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="hung"}', values: 1x50 }
    alert_rule_test:
      - { alertname: RaftbareProblem, eval_time: 10m }
      - alertname: RaftbareProblem
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a, kind: slow_disk }
            exp_annotations:
              summary: a reports slow_disk. Its /status has the remedy.

  - interval: 1m
    input_series:
      - { series: 'raftbare_leader_changes_total{job="jobs",instance="a",cause="disk"}', values: 0x20 1+1x30 }
      - { series: 'raftbare_leader_changes_total{job="jobs",instance="a",cause="shutdown"}', values: 0+1x50 }
    alert_rule_test:
      - { alertname: RaftbareFrequentElections, eval_time: 10m }
      - alertname: RaftbareFrequentElections
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs }
            exp_annotations:
              summary: The leader of jobs changes often. The /status of any node has the causes.

  - interval: 1m
    input_series:
      - { series: 'raftbare_request_seconds_bucket{job="jobs",instance="a",kind="write",le="0.5"}', values: 0+100x20 2000x30 }
      - { series: 'raftbare_request_seconds_bucket{job="jobs",instance="a",kind="write",le="1"}', values: 0+100x51 }
      - { series: 'raftbare_request_seconds_bucket{job="jobs",instance="a",kind="write",le="+Inf"}', values: 0+100x51 }
    alert_rule_test:
      - { alertname: RaftbareSlowWrites, eval_time: 10m }
      - alertname: RaftbareSlowWrites
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a, kind: write }
            exp_annotations:
              summary: The p99 of writes at a exceeds 500 ms. Check the disks, the links and the load.

  - interval: 1m
    input_series:
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="slow_disk"}', values: 1x50 }
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="two_clusters"}', values: _x20 1x30 }
    alert_rule_test:
      - { alertname: RaftbareDataAtRisk, eval_time: 10m }
      - alertname: RaftbareDataAtRisk
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs, instance: a, kind: two_clusters }
            exp_annotations:
              summary: a reports two_clusters. Read its /status before you stop a node.

  - interval: 1m
    input_series:
      - { series: 'raftbare_rollback_window_used_ratio{job="jobs",instance="a"}', values: 0.49x20 0.5x30 }
    alert_rule_test:
      - { alertname: RaftbareRollbackWindow, eval_time: 10m }
      - alertname: RaftbareRollbackWindow
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a }
            exp_annotations:
              summary: a has used half of its rollback window, or more. Finish the upgrade, or read its /status before you roll back.

  - interval: 1m
    input_series:
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="certificate_expiring"}', values: _x10 1 stale _x9 1x30 }
      - { series: 'raftbare_problems_by_kind{job="jobs",instance="a",kind="certificate_invalid"}', values: _x10 1 stale _x9 1x30 }
    alert_rule_test:
      - { alertname: RaftbareCertificateExpiring, eval_time: 10m }
      - { alertname: RaftbareCertificateInvalid, eval_time: 10m }
      - alertname: RaftbareCertificateExpiring
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: jobs, instance: a, kind: certificate_expiring }
            exp_annotations:
              summary: a or its witness needs a new certificate soon. Its /status has the file and the date.
      - alertname: RaftbareCertificateInvalid
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: critical, job: jobs }
            exp_annotations:
              summary: A node of jobs has invalid TLS files. Restart no node, and run raftbare-ctl doctor.

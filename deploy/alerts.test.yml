# Tests of the alert rules with example series; run: promtool test rules deploy/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'up{job="starling", instance="one"}', values: '1x10 0x20'}
      - {series: 'starling_cluster_members{job="starling", instance="two", state="dead"}', values: '0x10 1x20'}
      - {series: 'starling_audit_mismatch{job="starling", instance="two", of="rooms"}', values: '0x10 1x20'}
      - {series: 'starling_drain_ended_total{job="starling", instance="two", result="late"}', values: '0x10 1x20'}
      - {series: 'starling_node_egress_mbps{job="starling", instance="two"}', values: '950x30'}
      - {series: 'starling_node_capacity_egress_mbps{job="starling", instance="two"}', values: '1000x30'}
      - {series: 'starling_machine_memory_available_bytes{job="starling", instance="two"}', values: '800x10 50x70'}
      - {series: 'starling_machine_memory_bytes{job="starling", instance="two"}', values: '1000x80'}
      - {series: 'starling_node_disk_free_bytes{job="starling", instance="two"}', values: '800x10 20x70'}
      - {series: 'starling_node_disk_bytes{job="starling", instance="two"}', values: '1000x80'}
      - {series: 'starling_node_lag_seconds{job="starling", instance="two", of="media"}', values: '0x10 0.25x20'}
      - {series: 'starling_recordings{job="starling", instance="two", stage="waiting"}', values: '0x10 3x70'}
    alert_rule_test:
      - {eval_time: 1m, alertname: StarlingNodeDown, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingNodeDown
        exp_alerts:
          - exp_labels: {severity: page, job: starling, instance: one}
            exp_annotations: {summary: Node one does not answer}
      - eval_time: 5m
        alertname: StarlingMemberDead
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The cluster has 1 dead members
              description: "Remove a node that will not return with: starling node forget NODE"
      - {eval_time: 1m, alertname: StarlingRoomTwice, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingRoomTwice
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: A room is on two nodes}
      - eval_time: 4m
        alertname: StarlingInvariantBroken
        exp_alerts:
          - exp_labels: {severity: warning, of: rooms}
            exp_annotations: {summary: The self-audit found a difference in rooms}
      - eval_time: 4m
        alertname: StarlingDrainStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two, result: late}
            exp_annotations: {summary: A drain of two passed its deadline with rooms left}
      - {eval_time: 1m, alertname: StarlingEgressNearlyFull, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingEgressNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two}
            exp_annotations: {summary: two uses 95% of its outgoing network capacity}
      - {eval_time: 6m, alertname: StarlingMemoryNearlyFull, exp_alerts: []}
      - eval_time: 9m
        alertname: StarlingMemoryNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two}
            exp_annotations: {summary: The machine of two has 5% of its memory left}
      - {eval_time: 6m, alertname: StarlingDiskNearlyFull, exp_alerts: []}
      - eval_time: 9m
        alertname: StarlingDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two}
            exp_annotations: {summary: The data directory of two has 2% of its disk left}
      - {eval_time: 3m, alertname: StarlingSlow, exp_alerts: []}
      - eval_time: 5m
        alertname: StarlingSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two, of: media}
            exp_annotations: {summary: Work on two (media) is delayed by 250ms}
      - {eval_time: 10m, alertname: StarlingRecordingsWait, exp_alerts: []}
      - eval_time: 19m
        alertname: StarlingRecordingsWait
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: 3 recordings wait for a node that can compose them}
  # A node that left the cluster is not dead.
  - interval: 15s
    input_series:
      - {series: 'starling_cluster_members{job="starling", instance="two", state="dead"}', values: '0x30'}
      - {series: 'starling_cluster_members{job="starling", instance="two", state="left"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: StarlingMemberDead, exp_alerts: []}
  # Certificates are renewed long before they expire.
  - interval: 1m
    input_series:
      - {series: 'starling_tls_certificate_expiry_seconds{job="starling", instance="one"}', values: '2592000x60'}
      - {series: 'starling_tls_certificate_expiry_seconds{job="starling", instance="two"}', values: '435600x60'}
    alert_rule_test:
      - eval_time: 1h
        alertname: StarlingCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two}
            exp_annotations:
              summary: The HTTPS certificate of two expires in 5d 0h 0m 0s
              description: The log of the nodes has the reason why it was not renewed
  # A certificate of 160 hours is renewed when 80 are left; one of 90 days has no alert before its last ten.
  - interval: 1m
    input_series:
      - {series: 'starling_tls_certificate_expiry_seconds{job="starling", instance="due"}', values: '288000x60'}
      - {series: 'starling_tls_certificate_lifetime_seconds{job="starling", instance="due"}', values: '576000x60'}
      - {series: 'starling_tls_certificate_expiry_seconds{job="starling", instance="late"}', values: '90000x60'}
      - {series: 'starling_tls_certificate_lifetime_seconds{job="starling", instance="late"}', values: '576000x60'}
      - {series: 'starling_tls_certificate_expiry_seconds{job="starling", instance="long"}', values: '1036800x60'}
      - {series: 'starling_tls_certificate_lifetime_seconds{job="starling", instance="long"}', values: '7776000x60'}
    alert_rule_test:
      - eval_time: 1h
        alertname: StarlingCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: late}
            exp_annotations:
              summary: The HTTPS certificate of late expires in 1d 0h 0m 0s
              description: The log of the nodes has the reason why it was not renewed
  # The first event of a counter fires its alert, which ends again.
  - interval: 15s
    input_series:
      - {series: 'starling_recorder_write_failures_total{job="starling", instance="two"}', values: '0x10 1x50'}
      - {series: 'starling_actors_failures_total{job="starling", instance="two", kind="recorder"}', values: '0x10 1x50'}
    alert_rule_test:
      - eval_time: 3m
        alertname: StarlingRecordingNotWritten
        exp_alerts:
          - exp_labels: {severity: page, job: starling, instance: two}
            exp_annotations: {summary: two cannot write recordings to its disk}
      - {eval_time: 9m, alertname: StarlingRecordingNotWritten, exp_alerts: []}
      - eval_time: 3m
        alertname: StarlingActorFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: starling, instance: two, kind: recorder}
            exp_annotations: {summary: An actor or media worker panicked on two}
  # Every node reports every pool. The pool `well` grows within five minutes and shrinks within an hour, and has no alert.
  # Neither has `large`, which is within the tolerance.
  - interval: 1m
    input_series:
      - {series: 'starling_nodes_wanted{job="starling", instance="one", pool="well"}', values: '3x10 5x20 4x100'}
      - {series: 'starling_nodes_wanted{job="starling", instance="two", pool="well"}', values: '3x10 5x20 4x100'}
      - {series: 'starling_nodes_needed{job="starling", instance="one", pool="well"}', values: '3x10 5x10 4x110'}
      - {series: 'starling_nodes_running{job="starling", instance="one", pool="well"}', values: '3x15 5x75 4x40'}
      - {series: 'starling_scaling_held{job="starling", instance="one", pool="well"}', values: '0x90 1x2 0x40'}
      - {series: 'starling_nodes_wanted{job="starling", instance="one", pool="short"}', values: '5x130'}
      - {series: 'starling_nodes_wanted{job="starling", instance="two", pool="short"}', values: '5x130'}
      - {series: 'starling_nodes_needed{job="starling", instance="one", pool="short"}', values: '7x130'}
      - {series: 'starling_nodes_running{job="starling", instance="one", pool="short"}', values: '3x130'}
      - {series: 'starling_nodes_wanted{job="starling", instance="one", pool="idle"}', values: '3x130'}
      - {series: 'starling_nodes_running{job="starling", instance="one", pool="idle"}', values: '6x130'}
      - {series: 'starling_nodes_wanted{job="starling", instance="one", pool="large"}', values: '22x130'}
      - {series: 'starling_nodes_running{job="starling", instance="one", pool="large"}', values: '20x130'}
      - {series: 'starling_scaling_held{job="starling", instance="one", pool="stuck"}', values: '1x130'}
      - {series: 'starling_nodes_wanted{job="starling", instance="one", pool="silent"}', values: '3x10 stale'}
    alert_rule_test:
      - {eval_time: 14m, alertname: StarlingNodesMissing, exp_alerts: []}
      - eval_time: 16m
        alertname: StarlingNodesMissing
        exp_alerts:
          - exp_labels: {severity: warning, pool: short}
            exp_annotations:
              summary: The pool short has 2 nodes fewer than it wants
              description: The log of starling autoscale, or the events of the Kubernetes autoscaler, have the cause
      - {eval_time: 119m, alertname: StarlingNodesSurplus, exp_alerts: []}
      - eval_time: 121m
        alertname: StarlingNodesSurplus
        exp_alerts:
          - exp_labels: {severity: warning, pool: idle}
            exp_annotations:
              summary: The pool idle has 3 nodes more than it wants
              description: The log of starling autoscale, or the events of the Kubernetes autoscaler, have the cause
      - {eval_time: 9m, alertname: StarlingPoolAtMaximum, exp_alerts: []}
      - eval_time: 25m
        alertname: StarlingPoolAtMaximum
        exp_alerts:
          - exp_labels: {severity: warning, pool: short}
            exp_annotations:
              summary: The pool short needs 7 nodes, which is more than its maximum
      - {eval_time: 59m, alertname: StarlingScalingHeld, exp_alerts: []}
      - eval_time: 92m
        alertname: StarlingScalingHeld
        exp_alerts:
          - exp_labels: {severity: warning, pool: stuck}
            exp_annotations:
              summary: The pool stuck cannot shrink, because of a fault or a drain
      - {eval_time: 14m, alertname: StarlingScalingAdviceMissing, exp_alerts: []}
      - eval_time: 17m
        alertname: StarlingScalingAdviceMissing
        exp_alerts:
          - exp_labels: {severity: warning, pool: silent}
            exp_annotations:
              summary: No node reports the wanted size of the pool silent, so its autoscaler does nothing
  - interval: 15s
    input_series:
      - {series: 'starling_node_fault{instance="one", fault="unreachable"}', values: '0x10 1x20'}
      - {series: 'starling_node_fault{instance="one", fault="wrong_clock"}', values: '0x30'}
      - {series: 'starling_node_shedding_level{instance="one"}', values: '0x10 4x20'}
      - {series: 'starling_node_problem{instance="one", problem="no_seed"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 3m, alertname: StarlingNodeProblem, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingNodeProblem
        exp_alerts:
          - exp_labels: {severity: warning, instance: one, problem: no_seed}
            exp_annotations:
              summary: "one has a problem: no_seed"
              description: "`starling status` and the admin page say what to check"
      - {eval_time: 2m, alertname: StarlingNodeUnusable, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingNodeUnusable
        exp_alerts:
          - exp_labels: {severity: page, instance: one, fault: unreachable}
            exp_annotations: {summary: "Clients cannot use one: unreachable"}
      - {eval_time: 3m, alertname: StarlingOverloaded, exp_alerts: []}
      - eval_time: 4m
        alertname: StarlingOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, instance: one}
            exp_annotations: {summary: "one is overloaded and reduces video: level 4 of 7"}

# Alert rules for Prometheus. They expect a scrape job with the name starling.
groups:
  - name: starling
    rules:
      - alert: StarlingNodeDown
        expr: up{job="starling"} == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} does not answer"
      - alert: StarlingMemberDead
        expr: max(starling_cluster_members{state="dead"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has {{ $value }} dead members"
          description: "Remove a node that will not return with: starling node forget NODE"
      - alert: StarlingNodeUnusable
        expr: starling_node_fault > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Clients cannot use {{ $labels.instance }}: {{ $labels.fault }}"
      # StarlingCertificateExpires has the time that is left.
      - alert: StarlingNodeProblem
        expr: starling_node_problem{problem!="certificate_expires"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a problem: {{ $labels.problem }}"
          description: "`starling status` and the admin page say what to check"
      - alert: StarlingOverloaded
        expr: starling_node_shedding_level > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded and reduces video: level {{ $value }} of 7"
      - alert: StarlingLogDropped
        expr: increase(starling_log_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops log lines: their reader is too slow, or the disk is full"
      - alert: StarlingViewsDiffer
        expr: max(starling_cluster_members{state="serving"}) != min(starling_cluster_members{state="serving"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Nodes disagree about the members of the cluster: the network may be partitioned"
      - alert: StarlingRoomTwice
        expr: max(starling_audit_mismatch{of="rooms"}) > 0
        labels: {severity: page}
        annotations:
          summary: "A room is on two nodes"
      - alert: StarlingInvariantBroken
        expr: max by (of) (starling_audit_mismatch) > 0
        labels: {severity: warning}
        annotations:
          summary: "The self-audit found a difference in {{ $labels.of }}"
      - alert: StarlingDrainStuck
        expr: increase(starling_drain_ended_total{result="late"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A drain of {{ $labels.instance }} passed its deadline with rooms left"
      - alert: StarlingNoCapacity
        expr: increase(starling_placement_events_total{event="no_capacity"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "No node had capacity for a room"
      - alert: StarlingEgressNearlyFull
        expr: starling_node_egress_mbps / starling_node_capacity_egress_mbps > 0.85
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its outgoing network capacity"
      - alert: StarlingCpuNearlyFull
        expr: starling_node_cpu_millicores / starling_node_capacity_cpu_millicores > 0.85
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPU capacity"
      - alert: StarlingMemoryNearlyFull
        expr: starling_machine_memory_available_bytes / starling_machine_memory_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The machine of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its memory left"
      - alert: StarlingDiskNearlyFull
        expr: starling_node_disk_free_bytes / starling_node_disk_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data directory of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"
      - alert: StarlingSlow
        expr: starling_node_lag_seconds > 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Work on {{ $labels.instance }} ({{ $labels.of }}) is delayed by {{ $value | humanizeDuration }}"
      - alert: StarlingActorFailed
        expr: increase(starling_actors_failures_total[10m]) > 0 or increase(starling_media_worker_panics_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "An actor or media worker panicked on {{ $labels.instance }}"
      - alert: StarlingLoginsRefused
        expr: increase(starling_admin_logins_total{result="limited"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Too many failed logins to the admin page of {{ $labels.instance }}"
      - alert: StarlingCertificateExpires
        # Less than ten days and a quarter of the validity are left. Nodes renew their certificate before that.
        expr: >-
          starling_tls_certificate_expiry_seconds - time() < 10 * 86400
          unless starling_tls_certificate_expiry_seconds - time() > starling_tls_certificate_lifetime_seconds / 4
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The HTTPS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "The log of the nodes has the reason why it was not renewed"
      - alert: StarlingRecordingsWait
        expr: sum(starling_recordings{stage="waiting"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} recordings wait for a node that can compose them"
      - alert: StarlingRecordingNotWritten
        expr: increase(starling_recorder_write_failures_total[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write recordings to its disk"
      - alert: StarlingStorageFails
        expr: increase(starling_storage_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot {{ $labels.operation }} objects in its bucket or storage folder"
          description: "New recordings may be on its disk only. The log of the node has the cause"
      - alert: StarlingTooFewCopies
        expr: max without (instance, pod) (starling_storage_objects_at_risk{copies="1"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} recordings, chat files or reports would be lost with one more disk"
          description: "Add a node or free some space. `starling status` names them"
      - alert: StarlingObjectsUnavailable
        expr: max without (instance, pod) (starling_storage_objects_at_risk{copies="0"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} recordings, chat files or reports have no good copy"
          description: "Start their nodes or restore a backup. `starling status` names them"
      # The autoscaler of Kubernetes ignores a difference of up to a tenth.
      - alert: StarlingNodesMissing
        expr: max by (pool) (starling_nodes_wanted) - max by (pool) (starling_nodes_running) > max by (pool) (starling_nodes_running) / 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The pool {{ $labels.pool }} has {{ $value }} nodes fewer than it wants"
          description: "The log of starling autoscale, or the events of the Kubernetes autoscaler, have the cause"
      - alert: StarlingNodesSurplus
        expr: max by (pool) (starling_nodes_running) - max by (pool) (starling_nodes_wanted) > max by (pool) (starling_nodes_running) / 10
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The pool {{ $labels.pool }} has {{ $value }} nodes more than it wants"
          description: "The log of starling autoscale, or the events of the Kubernetes autoscaler, have the cause"
      - alert: StarlingPoolAtMaximum
        expr: max by (pool) (starling_nodes_needed) > max by (pool) (starling_nodes_wanted)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The pool {{ $labels.pool }} needs {{ $value }} nodes, which is more than its maximum"
      - alert: StarlingScalingHeld
        expr: max by (pool) (starling_scaling_held) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The pool {{ $labels.pool }} cannot shrink, because of a fault or a drain"
      - alert: StarlingScalingAdviceMissing
        expr: max by (pool) (max_over_time(starling_nodes_wanted[1h])) unless max by (pool) (starling_nodes_wanted)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No node reports the wanted size of the pool {{ $labels.pool }}, so its autoscaler does nothing"

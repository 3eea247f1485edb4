# Alarms worth having. Each says what clients notice, and docs/guides/troubleshooting.md#alerts says what to do.
groups:
  - name: coordinatord
    rules:
      - alert: CoordinatordNoLeader
        expr: (sum by (job) (coordinatord_leading) or sum by (job) (up{job=~"coordinatord(/.+)?"})) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No daemon of {{ $labels.job }} coordinates. No group can commit or rebalance.

      - alert: CoordinatordDown
        expr: up{job=~"coordinatord(/.+)?"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. The cluster goes on as long as a majority is there."

      - alert: CoordinatordVoteless
        expr: coordinatord_raft_voteless == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no vote: it lost its data directory or was not added yet. See coordinatord cluster members."

      - alert: CoordinatordNotPromoted
        expr: coordinatord_raft_unpromoted == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is still a learner. Run coordinatord cluster promote, or start it with --role data."

      - alert: CoordinatordFollowerBehind
        expr: max by (job, shard) (coordinatord_raft_last_index) - on (job, shard) group_right () coordinatord_raft_applied_index > 50000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind. It cannot replace another daemon soon."

      - alert: CoordinatordKafkaAway
        expr: coordinatord_kafka_reachable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach Kafka. Known groups go on, records do not flow through it."

      - alert: CoordinatordCutOffFromBroker
        expr: coordinatord_kafka_brokers_cut_off > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a broker that another daemon reaches. Its log names the broker."

      - alert: CoordinatordThrottled
        expr: rate(coordinatord_kafka_throttled_seconds_total[5m]) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A Kafka quota throttles the reads of {{ $labels.instance }}, which slows the consumers of all views. Its log names the user."

      - alert: CoordinatordConnectionsRefused
        expr: increase(coordinatord_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses clients beyond --{{ $labels.limit }}. Its log names the address with the most connections."

      - alert: CoordinatordIsolated
        expr: coordinatord_isolated == 1 and on (job) max by (job) (coordinatord_leading) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leader. Look at the network between the daemons."

      - alert: CoordinatordSlowCommits
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(coordinatord_log_commit_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One commit in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}. Look at its disk and at the network between the daemons.

      - alert: CoordinatordSpuriousElections
        expr: increase(coordinatord_raft_spurious_elections_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} took over from a leader that was alive. --raft-heartbeat-timeout is too short for this network or load."

      - alert: CoordinatordGroupLagging
        expr: max by (job, group, topic) (coordinatord_group_lag_seconds{group!~"console-consumer-.*"}) > 600 unless on (job, group) coordinatord_group_paused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A record of {{ $labels.topic }} has waited {{ $value | humanizeDuration }} for group {{ $labels.group }}. See coordinatord groups describe.

      - alert: CoordinatordGroupPaused
        expr: max by (job, group) (coordinatord_group_paused) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} has been paused for an hour, and its records wait. See coordinatord groups describe.

      - alert: CoordinatordLagUnknown
        expr: max by (job) (coordinatord_lag_unknown) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The lag of some groups is unknown, so their lag alerts are silent and their autoscalers stand still. See coordinatord groups list.

      - alert: CoordinatordLagOmitted
        expr: max by (job) (coordinatord_lag_omitted) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Some groups have no lag gauges, so their autoscalers stand still. Raise --lag-max-gauges.

      - alert: CoordinatordKeyStuck
        expr: max by (job) (coordinatord_shared_low_watermark_age_seconds) > 900
        for: 2m # a retried key has the age of its park until its first commit
        labels: {severity: warning}
        annotations:
          summary: A key of a range group has been processed for {{ $value | humanizeDuration }} while others go on. See coordinatord groups describe.

      - alert: CoordinatordRangeNotGivenBack
        expr: max by (job) (coordinatord_shared_drain_age_seconds) > 300
        labels: {severity: warning}
        annotations:
          summary: A worker has not given a key range back for {{ $value | humanizeDuration }}. See coordinatord groups describe.

      - alert: CoordinatordTransactionHangs
        expr: max by (job, group, transactional_id) (coordinatord_staged_oldest_info * on (job, instance) group_left coordinatord_staged_age_seconds) > 300
        labels: {severity: warning}
        annotations:
          summary: Offsets of group {{ $labels.group }} have waited {{ $value | humanizeDuration }} for a transaction of {{ $labels.transactional_id }}.

      - alert: CoordinatordTransactionOutcomeUnknown
        expr: sum by (job) (increase(coordinatord_transaction_verdicts_total{verdict="unknown"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Kafka could not tell how a transaction ended, so its input may be processed twice. The leader's log names the group.

      - alert: CoordinatordViewStopped
        expr: max by (job) (coordinatord_views_stopped) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A view is stopped, and its consumers wait. See coordinatord views list.

      - alert: CoordinatordViewBatchRefused
        expr: max by (job) (coordinatord_view_refused_batches) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Consumers of a view stop at a batch that cannot be split. See coordinatord views list.

      - alert: CoordinatordViewWarning
        expr: max by (job) (coordinatord_views_warned) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A view has a stray topic, or does not show all partitions of its topic. See coordinatord views list.

      - alert: CoordinatordRecordsDeletedUnread
        expr: >-
          sum by (job) (increase(coordinatord_lane_losses_total[15m])) > 0
          or sum by (job) (increase(coordinatord_gaps_passed_total{records="lost"}[15m])) > 0
          or sum by (job) (increase(coordinatord_group_events_total{event=~"log start passed the frontier|parked records deleted"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Kafka has deleted records that a group with lanes, workers or a view had not processed. The daemons' logs name the group or the client.

      - alert: CoordinatordGapPassed
        expr: sum by (job) (increase(coordinatord_gaps_passed_total{records="unknown"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A consumer of a lane or a view went on at the log start, and Kafka may have deleted records that it had not read. The daemons' logs name the client.

      - alert: CoordinatordKeyParked
        expr: max by (job, group, topic) (coordinatord_parked_keys) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} has {{ $value }} parked keys in {{ $labels.topic }}, whose records wait. See coordinatord keys list.

      - alert: CoordinatordBadRecordsNotSkipped
        expr: max by (job, group, reason) (coordinatord_unskipped_keys{reason!="exhausted"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Group {{ $labels.group }} has {{ $value }} keys that failed every retry, and stay parked ({{ $labels.reason }}). coordinatord keys list says why.

      - alert: CoordinatordParkedRecordsExpire
        expr: max by (job, group, topic) (coordinatord_parked_retention_used_ratio) > 0.5
        labels: {severity: critical}
        annotations:
          summary: Parked records of group {{ $labels.group }} have used {{ $value | humanizePercentage }} of the retention of {{ $labels.topic }}. coordinatord keys list shows the time left.

      - alert: CoordinatordManyKeysParked
        expr: sum by (job, group) (max by (job, group, topic) (coordinatord_parked_keys)) >= 16
        labels: {severity: critical}
        annotations:
          summary: Group {{ $labels.group }} has {{ $value }} parked keys. The probe parks at most 16, so the next bad record may block it.

      - alert: CoordinatordFewParksLeft
        expr: min by (job) (coordinatord_parks_left) < 200
        labels: {severity: warning}
        annotations:
          summary: A topic has lane numbers for only {{ $value }} further parked keys. coordinatord keys park and keys list name it.

      - alert: CoordinatordLanesFellBack
        expr: max by (job, cause) (coordinatord_lane_findings{kind="fell_back"}) > 0
        labels: {severity: warning}
        annotations:
          summary: A group stalled or skipped records on lanes ({{ $labels.cause }}) and has returned to whole partitions. See coordinatord lanes list.

      - alert: CoordinatordLanesWarning
        expr: max by (job, cause) (coordinatord_lane_findings{kind="warning",cause!~"lane_stalled|return_blocked"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A group with lanes may stall, skip or repeat records ({{ $labels.cause }}). See coordinatord lanes list.

      - alert: CoordinatordLaneStalled
        expr: max by (job) (coordinatord_lane_findings{cause="lane_stalled"}) > 0
        labels: {severity: critical}
        annotations:
          summary: A group is going back to whole partitions, and its faster lanes wait for one that does not advance. See coordinatord lanes list.

      - alert: CoordinatordReturnBlocked
        expr: max by (job) (coordinatord_lane_findings{cause="return_blocked"}) > 0
        labels: {severity: critical}
        annotations:
          summary: The rollback of a group waits for an operator, since it would repeat records of committed transactions. See coordinatord lanes list.

      - alert: CoordinatordLanesRepeated
        expr: sum by (job) (increase(coordinatord_group_events_total{event="lanes merged at their lowest offset"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A group has gone back to whole partitions at its slowest lane, and processes records again. The leader's log names the group.

      - alert: CoordinatordGroupOnBothSides
        expr: max by (job) (coordinatord_groups_on_both_sides) > 0
        labels: {severity: critical}
        annotations:
          summary: A group has members on the daemon and on Kafka, which handle the same records. See coordinatord groups list.

      - alert: CoordinatordScaledAppStopped
        expr: max by (job, group, phase, reason) (coordinatord_streams_scale_stopped_by_reason) > 0 or on (job, group) max by (job, group, phase) (coordinatord_streams_scale_stopped) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The Kafka Streams application {{ $labels.group }} is down in the phase {{ $labels.phase }}: {{ or $labels.reason `see coordinatord groups describe` }}"

      - alert: CoordinatordScaledAppUnchecked
        expr: max by (job, group, reason) (coordinatord_streams_scale_unchecked) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The scaled Kafka Streams application {{ $labels.group }} may give wrong results: {{ $labels.reason }}"

      - alert: CoordinatordScalingPaused
        expr: count by (job, group) (coordinatord_streams_scale_factor{phase=~"draining|cut|copied|shown"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A scaling has paused the Kafka Streams application {{ $labels.group }} for ten minutes. See coordinatord groups describe."

      - alert: CoordinatordGroupWaiting
        expr: max by (job) (coordinatord_groups_waiting) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A group cannot start because of Kafka's group of the same name. See coordinatord groups list.

      - alert: CoordinatordGroupUnguarded
        expr: max by (job) (coordinatord_groups_unguarded) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A running group has no guard member, so a consumer that starts on Kafka would handle its records too. See coordinatord groups list.

      - alert: CoordinatordGroupContested
        expr: max by (job) (coordinatord_groups_contested) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A consumer waits at Kafka for a group that cannot return while it runs on the daemon. See coordinatord groups list.

      - alert: CoordinatordMirrorStopped
        expr: max by (job) (coordinatord_mirror_delay_seconds) > 60
        labels: {severity: warning}
        annotations:
          summary: A group's offsets have not reached Kafka for {{ $value | humanizeDuration }}, so a return could skip or repeat records. The leader's log names the group.

      - alert: CoordinatordSpillsFail
        expr: increase(coordinatord_client_buffer_spill_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Responses for slow clients stay in the memory of {{ $labels.instance }}, and fetches may slow down. Its log has the cause.

      - alert: CoordinatordLogLinesDropped
        expr: increase(coordinatord_dropped_log_lines_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: What reads the log of {{ $labels.instance }} stands still.

      - alert: CoordinatordCertificateEnds
        expr: coordinatord_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate {{ $labels.file }} of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}. A new file is read without a restart.

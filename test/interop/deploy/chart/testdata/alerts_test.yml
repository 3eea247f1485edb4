# When the critical alerts fire, and what they say. alerts_test.go in test/interop/deploy evaluates the expression of every alert.
rule_files: [../../../../../deploy/alerts.yml]
evaluation_interval: 5s
tests:
  - name: an election wakes nobody, a lost majority does
    interval: 5s
    input_series:
      - series: coordinatord_leading{job="coordinatord",instance="a"}
        values: 1 0 0 1 1 0 0 0 0
    alert_rule_test:
      - {alertname: CoordinatordNoLeader, eval_time: 10s}
      - alertname: CoordinatordNoLeader
        eval_time: 40s
        exp_alerts:
          - exp_labels: {job: coordinatord, severity: critical}
            exp_annotations:
              summary: No daemon of coordinatord coordinates. No group can commit or rebalance.

  - name: Kafka is unreachable for a minute
    interval: 30s
    input_series:
      - series: coordinatord_kafka_reachable{job="coordinatord",instance="a"}
        values: 1 0 0 0
    alert_rule_test:
      - {alertname: CoordinatordKafkaAway, eval_time: 60s}
      - alertname: CoordinatordKafkaAway
        eval_time: 90s
        exp_alerts:
          - exp_labels: {job: coordinatord, instance: a, severity: critical}
            exp_annotations:
              summary: a cannot reach Kafka. Known groups go on, records do not flow through it.

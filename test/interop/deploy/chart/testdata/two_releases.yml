# releases_test.go fills in the words in capitals.
rule_files: ["RULES"]
tests:
  - name: one release has a leader and a long log, the other has neither
    interval: 1m
    input_series:
      - {series: 'coordinatord_leading{job="FIRST",instance="a"}', values: 1+0x10}
      - {series: 'coordinatord_raft_last_index{job="FIRST",instance="a",shard="0"}', values: 900000+0x10}
      - {series: 'coordinatord_leading{job="SECOND",instance="b"}', values: 0+0x10}
      - {series: 'coordinatord_raft_last_index{job="SECOND",instance="b",shard="0"}', values: 7+0x10}
      - {series: 'coordinatord_raft_applied_index{job="SECOND",instance="b",shard="0"}', values: 7+0x10}
      - {series: 'up{job="SECOND",instance="c"}', values: 0+0x10}
      - {series: 'up{job="coordinatord-exporter",instance="d"}', values: 0+0x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS)
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="CoordinatordNoLeader",job="SECOND"}', value: 1}
          - {labels: '{alertname="CoordinatordDown",job="SECOND"}', value: 1}

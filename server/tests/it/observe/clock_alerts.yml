# Cases for `promtool test rules`. Each job is one case, and has a value a minute.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: vivarium_node_clock_offset_seconds{job="slightly-off", instance="1"}
        values: 40+0x10
      - series: vivarium_node_clock_offset_seconds{job="ahead", instance="1"}
        values: 3600+0x10
      - series: vivarium_node_clock_offset_seconds{job="behind", instance="1"}
        values: -3600+0x10
      - series: vivarium_node_clock_offset_seconds{job="disputed", instance="1"}
        values: 0+0x10
      - series: vivarium_node_clocks_disagree{job="disputed", instance="1"}
        values: 1+0x10
      - series: vivarium_node_clocks_disagree{job="slightly-off", instance="1"}
        values: 0+0x10
      - series: vivarium_node_version_ahead_seconds{job="slightly-off", instance="1"}
        values: 40+0x10
      - series: vivarium_node_version_ahead_seconds{job="set-back", instance="1"}
        values: 86400-60x10
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertname=~"VivariumClock.*", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="VivariumClockWrong", job="ahead"}', value: 1 }
          - { labels: '{alertname="VivariumClockWrong", job="behind"}', value: 1 }
          - { labels: '{alertname="VivariumClockWrong", job="disputed"}', value: 1 }
          - { labels: '{alertname="VivariumClockSetBack", job="set-back"}', value: 1 }

# Cases for `promtool test rules`, with the real times of the rule. Each job is one case, and has a value a minute.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: vivarium_account_mails_total{job="lost", instance="1", database="main", outcome="given_up"}
        values: 0+0x80 1+0x10
      - series: vivarium_account_mails_total{job="long-ago", instance="1", database="main", outcome="given_up"}
        values: 0+0x10 1+0x80
      - series: vivarium_account_mails_total{job="restarted", instance="1", database="main", outcome="given_up"}
        values: 5+0x60 0+0x30
      - series: vivarium_account_mails_total{job="waiting", instance="1", database="main", outcome="retried"}
        values: 0+10x90
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="VivariumMailsGivenUp", alertstate="firing"})
        eval_time: 1h30m
        exp_samples: [{ labels: '{job="lost"}', value: 1 }]

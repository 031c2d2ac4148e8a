# Simulated outages with the default settings (10-minute rounds). Each starts at 1m, just after a round was
# signed and stored, and lasts an hour. Each test checks when the first alert fires and which alerts are firing
# near the end: one or two that notify, plus those that ../alertmanager/alertmanager.yml inhibits. No symptom may
# fire before its root cause or outlast it. Notifications are sent 30 s (group_wait) after the alert fires.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: 'database: the first query fails at 11m15s on all nodes'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="b"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="b"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="b"}', values: '30x520'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="store"}', values: '0x44 2x197 0x276'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="store"}', values: '0x44 2x197 0x276'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="a"}', values: '1x44 0x201 1x272'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="backlog"}', values: '0x67 2x178 0x272'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored"}', values: '0x243 3600x39 4200x39 4800x39 5400x39 6000x39 6600x39 7200x35'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="DatabaseDown", alertstate="firing"})'
        eval_time: 12m15s
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="DatabaseDown"}', value: 1}
          - {labels: '{alertname="CheckFailing"}', value: 3}
          - {labels: '{alertname="NodeNotReady"}', value: 1}
          - {labels: '{alertname="BacklogOld"}', value: 1}
          - {labels: '{alertname="PricesNotStored"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"DatabaseDown", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'bootstrap node'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price-bootstrap", instance="a"}', values: '1x4 0x235 1x278'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m30s
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m45s
        exp_samples:
          - {labels: '{alertname="NodeDown"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="NodeDown"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"NodeDown", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'one member'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x4 0x235 1x278'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="b", member="0x0b"}', values: '1x4 stale _x235 1x278'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x0b"}', values: '0x7 1x234 0x276'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '3x4 2x236 3x277'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a"}', values: '1x7 0x272 1x239'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a"}', values: '3x520'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x520'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m30s
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m45s
        exp_samples:
          - {labels: '{alertname="NodeDown"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="NodeDown"}', value: 1}
          - {labels: '{alertname="MemberSilent"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="NodeDown"}', value: 1}
          - {labels: '{alertname="MemberSilent"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{instance="b", member="0x0b"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"NodeDown", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'quorum: after the members are back, the next attempt begins at 62m30s'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x4 0x235 1x278'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="b", member="0x0b"}', values: '1x4 stale _x235 1x278'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x0b"}', values: '0x7 1x234 0x276'}
      - {series: 'up{job="gossip-price", instance="c"}', values: '1x4 0x235 1x278'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="c", member="0x0c"}', values: '1x4 stale _x235 1x278'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x0c"}', values: '0x7 1x234 0x276'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '3x4 1x236 3x277'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x520'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_reached"}', values: '0x160 2x89 0x268'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_possible"}', values: '0x7 2x233 0x277'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="a"}', values: '1x7 0x242 1x268'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0x250 3600x29 4200x39 4800x39 5400x39 6000x39 6600x39 7200x38'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored"}', values: '0x254 3600x28 4200x39 4800x39 5400x39 6000x39 6600x39 7200x35'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", pair="ETH-USD"}', values: '0x80 1x39 2x39 3x39 4x39 5x278'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m30s
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="QuorumLost", alertstate="firing"})'
        eval_time: 2m45s
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="QuorumLost"}', value: 1}
          - {labels: '{alertname="NodeDown"}', value: 2}
          - {labels: '{alertname="MemberSilent"}', value: 2}
          - {labels: '{alertname="FewPeers"}', value: 1}
          - {labels: '{alertname="CheckFailing"}', value: 1}
          - {labels: '{alertname="NodeNotReady"}', value: 1}
          - {labels: '{alertname="NoQuorum"}', value: 1}
          - {labels: '{alertname="PricesNotStored"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"QuorumLost", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'a source: the first request fails at 10m, and the first that succeeds is that of 70m'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_source_silent{job="gossip-price", instance="a", source="kraken"}', values: '0x40 1x239 0x238'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="kraken"}', values: '0x40 1x39 2x39 3x39 4x39 5x39 6x39 0x238'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources"}', values: '0x120 1x159 0x238'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status"}', values: '0x40 2x39 4x39 6x39 8x39 10x39 12x278'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a"}', values: '0x40 1x39 2x39 3x39 4x39 5x39 6x39 7x39 8x39 9x39 10x39 11x39 12x38'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 11m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceDown", alertstate="firing"})'
        eval_time: 11m15s
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="SourceDown"}', value: 1}
          - {labels: '{alertname="SourceWrong"}', value: 1}
      - expr: 'count by (source) (ALERTS{alertname="SourceWrong", alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{source="kraken"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"SourceDown", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'the first source: no price from 10m on, until the attempt of 62m30s'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x520'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x520'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x520'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x520'}
      - {series: 'gossip_price_source_silent{job="gossip-price", instance="a", source="coinbase"}', values: '0x40 1x209 0x268'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="coinbase"}', values: '0x40 1x39 2x39 3x39 4x39 5x39 6x39 0x238'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources"}', values: '0x120 1x159 0x238'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="coinbase", cause="status"}', values: '0x40 2x39 4x39 6x39 8x39 10x39 12x278'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="price"}', values: '0x40 2x209 0x268'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_reached"}', values: '0x160 2x89 0x268'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="a"}', values: '1x40 0x209 1x268'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched"}', values: '0x250 3600x29 4200x39 4800x39 5400x39 6000x39 6600x39 7200x38'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0x250 3600x29 4200x39 4800x39 5400x39 6000x39 6600x39 7200x38'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored"}', values: '0x254 3600x28 4200x39 4800x39 5400x39 6000x39 6600x39 7200x35'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", pair="ETH-USD"}', values: '0x80 1x39 2x39 3x39 4x39 5x278'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 11m15s
        exp_samples:
          - {labels: '{alertname="SourceDown"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="SourceDown"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoPrices", alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="NoPrices"}', value: 1}
          - {labels: '{alertname="SourceDown"}', value: 1}
          - {labels: '{alertname="SourceWrong"}', value: 1}
          - {labels: '{alertname="CheckFailing"}', value: 1}
          - {labels: '{alertname="NodeNotReady"}', value: 1}
          - {labels: '{alertname="NoOwnPrice"}', value: 1}
          - {labels: '{alertname="NoQuorum"}', value: 1}
          - {labels: '{alertname="PricesNotStored"}', value: 1}
      - {expr: 'max_over_time((count(ALERTS{alertstate="firing"}) unless count(ALERTS{alertname=~"NoPrices|SourceDown", alertstate="firing"}))[125m:15s])', eval_time: 125m}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 125m
  - name: 'a rolling restart: each node is away for a minute'
    interval: 15s
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x3 0x3 1x511'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x9 0x3 1x505'}
      - {series: 'up{job="gossip-price", instance="c"}', values: '1x15 0x3 1x499'}
      - {series: 'process_start_time_seconds{job="gossip-price", instance="a"}', values: '0x7 120x511'}
      - {series: 'process_start_time_seconds{job="gossip-price", instance="b"}', values: '0x13 210x505'}
      - {series: 'process_start_time_seconds{job="gossip-price", instance="c"}', values: '0x19 300x499'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="d", member="0x0a"}', values: '0x5 1x2 0x510'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="d", member="0x0b"}', values: '0x11 1x2 0x504'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="d", member="0x0c"}', values: '0x17 1x2 0x498'}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}

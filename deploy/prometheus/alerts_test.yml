# Unit tests for the alerting rules. Run them with: promtool test rules alerts_test.yml
# Every alert has a firing and a non-firing case. Tests query the ALERTS series and compare the labels that
# identify the affected node, member or check.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: 'a healthy network: no alert, in seven hours'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x420'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x420'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="a"}', values: '1x420'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="b"}', values: '1x420'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x420'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x420'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x420'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="b"}', values: '30x420'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x420'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="b"}', values: '30x420'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x420'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="b"}', values: '5x420'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x420'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="b"}', values: '4x420'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '3x420'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="b"}', values: '3x420'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched"}', values: '0+60x420'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="fetched"}', values: '0+60x420'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0+60x420'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="verified"}', values: '0+60x420'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored"}', values: '0 0 0 0+60x417'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="stored"}', values: '0 0 0 0+60x417'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status"}', values: '0x420'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="b", source="kraken", cause="status"}', values: '0x420'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a"}', values: '0.1 -0.2 2x418'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="b"}', values: '0.1 -0.2 2x418'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x01020304"}', values: '0x420'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="b", member="0x01020304"}', values: '0x420'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full"}', values: '0x420'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="b", cause="queue_full"}', values: '0x420'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="duplicate"}', values: '0+9x420'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="b", cause="duplicate"}', values: '0+9x420'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a"}', values: '0x420'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="b"}', values: '0x420'}
      - {series: 'gossip_price_peers_cut_total{job="gossip-price", instance="a"}', values: '0x420'}
      - {series: 'gossip_price_peers_cut_total{job="gossip-price", instance="b"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="not_connected"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="not_connected"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="receives"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="receives"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="settings"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="settings"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="store"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="store"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="version"}', values: '0x420'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="version"}', values: '0x420'}
      - {series: 'gossip_price_build_info{job="gossip-price", instance="a", version="v1"}', values: '1x420'}
      - {series: 'gossip_price_build_info{job="gossip-price", instance="b", version="v1"}', values: '1x420'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources"}', values: '0x420'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="disk"}', values: '0x420'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="disk"}', values: '0x420'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="peers"}', values: '1x420'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="peers"}', values: '1x420'}
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="a"}', values: '0x420'}
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="b"}', values: '0x420'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a"}', values: '0 1x419'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="b"}', values: '0 1x419'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a"}', values: '0+1x420'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="b"}', values: '0+1x420'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m}
      - {expr: ALERTS, eval_time: 7h}
  - name: 'a node goes, and so does a bootstrap node; another job is not ours'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1 1 0x10'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x12'}
      - {series: 'up{job="gossip-price-bootstrap", instance="c"}', values: '0x12'}
      - {series: 'up{job="else", instance="d"}', values: '0x12'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{instance="c"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="c"}', value: 1}
  - name: 'a node that is not ready for five minutes; a short while is none'
    interval: 1m
    input_series:
      - {series: 'gossip_price_ready{job="gossip-price", instance="a"}', values: '1 0x10'}
      - {series: 'gossip_price_ready{job="gossip-price", instance="b"}', values: '1 0 0 0 1 0 0 0 1x4'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeNotReady", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeNotReady", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeNotReady", alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'the last round that was fetched is from minute 10 on node a; rounds of a minute, and of ten'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched"}', values: '0+60x10 600x30'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="fetched"}', values: '0+60x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x40'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoOwnPrice", alertstate="firing"})'
        eval_time: 14m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoOwnPrice", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'the same with rounds of ten minutes'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched"}', values: '0x70'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x70'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoOwnPrice", alertstate="firing"})'
        eval_time: 31m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoOwnPrice", alertstate="firing"})'
        eval_time: 32m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'the last round that was verified is from minute 10 on node a; rounds of a minute, and of ten'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0+60x10 600x30'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="verified"}', values: '0+60x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x40'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x40'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="b"}', values: '5x40'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoQuorum", alertstate="firing"})'
        eval_time: 14m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoQuorum", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'the same with rounds of ten minutes'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0x70'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '600x70'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x70'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoQuorum", alertstate="firing"})'
        eval_time: 31m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoQuorum", alertstate="firing"})'
        eval_time: 32m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'the last stored row is from minute 10 on node a'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored"}', values: '0+60x10 600x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="stored"}', values: '0+60x50'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x50'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x50'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x50'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="b"}', values: '30x50'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x50'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="b"}', values: '30x50'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="PricesNotStored", alertstate="firing"})'
        eval_time: 19m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="PricesNotStored", alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'prices that nobody stores: a warning, then a failure; another check warns'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="backlog"}', values: '0 1x9 2x10'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="peers"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="BacklogOld", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="BacklogOld", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a", name="backlog"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="BacklogOld", alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - {labels: '{instance="a", name="backlog"}', value: 1}
  - name: 'a false row, until it is deleted'
    interval: 1m
    input_series:
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="a"}', values: '0 0 1x9 0x10'}
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="b"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="FalseRows", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="FalseRows", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="FalseRows", alertstate="firing"})'
        eval_time: 13m
  - name: 'a row that can''t be read, and a false one'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="rows"}', values: '1x9 0x10'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="rows"}', values: '1x20'}
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="a"}', values: '0x20'}
      - {series: 'gossip_price_false_rows{job="gossip-price", instance="b"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="UnreadableRows", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="UnreadableRows", alertstate="firing"})'
        eval_time: 12m
  - name: 'a gap in the history that is then filled'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="history"}', values: '1x9 0x10'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="history"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="HistoryGap", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="HistoryGap", alertstate="firing"})'
        eval_time: 12m
  - name: 'a source that fails, and one that failed now and then'
    interval: 1m
    input_series:
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="timeout"}', values: '0+2x20 40x100'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="b", source="kraken", cause="timeout"}', values: '0x120'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status"}', values: '0x120'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="b", source="kraken", cause="status"}', values: '0x10 1x50 2x60'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="gemini", cause="status"}', values: '0x120'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a"}', values: '0x20 0+1x100'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="b"}', values: '0+1x120'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceFailing", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceFailing", alertstate="firing"})'
        eval_time: 22m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceFailing", alertstate="firing"})'
        eval_time: 110m
  - name: 'a source that is away from the others for five minutes, and one that was for a moment'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources"}', values: '0 1x10 0x5'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="sources"}', values: '0 1 1 0x13'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceWrong", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceWrong", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a", name="sources"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceWrong", alertstate="firing"})'
        eval_time: 12m
  - name: 'a clock that is 3 s off, one that is behind, and one that was for a moment'
    interval: 1m
    input_series:
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a"}', values: '0 3x20'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="b"}', values: '0 0 4 0x18'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x20'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="b"}', values: '5x20'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="c"}', values: '-3x20'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="c"}', values: '5x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="ClockOff", alertstate="firing"})'
        eval_time: 4m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="ClockOff", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="c"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="ClockOff", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="c"}', value: 1}
  - name: 'FewPeers fires for a node that is left out of rounds, but not in a large or open network'
    interval: 1m
    input_series:
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '3 1x20'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="b"}', values: '200x21'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x20'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="b"}', values: '1000x20'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="c"}', values: '0x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="own_prices"}', values: '1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="own_prices"}', values: '1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="own_prices"}', values: '1x20'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="c"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="FewPeers", alertstate="firing"})'
        eval_time: 10m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="FewPeers", alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'a member that two of three do not hear, and one that a single node does not hear'
    interval: 1m
    input_series:
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x01020304"}', values: '0 1x20'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="b", member="0x01020304"}', values: '0 1x20'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="c", member="0x01020304"}', values: '0x20'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x05060708"}', values: '1x20'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="b", member="0x05060708"}', values: '0x20'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="c", member="0x05060708"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MemberSilent", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MemberSilent", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{member="0x01020304"}', value: 1}
  - name: 'full queues here, and to a peer; copies are no loss, and one burst is no alert'
    interval: 1m
    input_series:
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full"}', values: '0+5x20 100x30'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="b", cause="queue_full"}', values: '0x50'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="duplicate"}', values: '0+50x50'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="b", cause="duplicate"}', values: '0+50x50'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="throttled"}', values: '0x50'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="b", cause="throttled"}', values: '0x50'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a"}', values: '0x50'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="b"}', values: '0x10 1+1x20 21x19'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="c", cause="throttled"}', values: '0x15 40x35'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="c"}', values: '0x50'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MessagesDropped", alertstate="firing"})'
        eval_time: 10m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MessagesDropped", alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MessagesDropped", alertstate="firing"})'
        eval_time: 22m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="b"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="MessagesDropped", alertstate="firing"})'
        eval_time: 50m
  - name: 'a peer is cut'
    interval: 1m
    input_series:
      - {series: 'gossip_price_peers_cut_total{job="gossip-price", instance="a"}', values: '0 0 1x30'}
      - {series: 'gossip_price_peers_cut_total{job="gossip-price", instance="b"}', values: '0x32'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="PeerCut", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="PeerCut", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="PeerCut", alertstate="firing"})'
        eval_time: 14m
  - name: 'a node that disagrees in most rounds, and one that does in one of four'
    interval: 1m
    input_series:
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a"}', values: '0+1x120'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="b"}', values: '0 0 0 1 1 1 1 2 2 2 2 3x109'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x120'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x120'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="Disagrees", alertstate="firing"})'
        eval_time: 20m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="Disagrees", alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'a poor link for a quarter of an hour, as one node of two sees it; other findings are none'
    interval: 1m
    input_series:
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="receives"}', values: '0 1x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="receives"}', values: '0x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="not_connected"}', values: '0 1 1 0x38'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="not_connected"}', values: '0x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="silent"}', values: '1x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="silent"}', values: '1x40'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="LinkPoor", alertstate="firing"})'
        eval_time: 15m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="LinkPoor", alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - {labels: '{kind="receives"}', value: 1}
  - name: 'settings differ, and a separate database falls behind'
    interval: 1m
    input_series:
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="settings"}', values: '0 2x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="settings"}', values: '0x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="store"}', values: '0x40'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="store"}', values: '0x5 1x35'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SettingsDiffer", alertstate="firing"})'
        eval_time: 10m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SettingsDiffer", alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{kind="settings"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SettingsDiffer", alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - {labels: '{kind="settings"}', value: 1}
          - {labels: '{kind="store"}', value: 1}
  - name: 'two versions for more than six hours; during an upgrade of five none'
    interval: 1m
    input_series:
      - {series: 'gossip_price_build_info{job="gossip-price", instance="a", version="v1"}', values: '1x800'}
      - {series: 'gossip_price_build_info{job="gossip-price", instance="b", version="v2"}', values: '1x300 _x60 1x440'}
      - {series: 'gossip_price_build_info{job="gossip-price", instance="b", version="v1"}', values: '_x300 1x60 _x440'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 5h
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 7h
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 13h
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'a member that is not scraped has another version'
    interval: 1m
    input_series:
      - {series: 'gossip_price_build_info{job="gossip-price", instance="a", version="v1"}', values: '1x400'}
      - {series: 'gossip_price_build_info{job="gossip-price", instance="b", version="v1"}', values: '1x400'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="version"}', values: '1x400'}
      - {series: 'gossip_price_findings{job="gossip-price", instance="b", kind="version"}', values: '0x400'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 5h
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 6h
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'a bootstrap node that is not scraped speaks another protocol'
    interval: 1m
    input_series:
      - {series: 'gossip_price_findings{job="gossip-price", instance="a", kind="protocol"}', values: '1x400'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="VersionSkew", alertstate="firing"})'
        eval_time: 6h
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'a check fails; a warning is no failure'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="store"}', values: '0 2x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="store"}', values: '1x21'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a", name="store"}', value: 1}
  - name: 'the disk is low, full, or another check warns'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="disk"}', values: '0 1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="disk"}', values: '0 2x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="peers"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind) (ALERTS{alertname="DiskLow", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind) (ALERTS{alertname="DiskLow", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="b"}', value: 1}
  - name: 'a slow signer causes a warning, and one that is down only CheckFailing'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="slow", name="signer"}', values: '1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="down", name="signer"}', values: '2x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="flapping", name="signer"}', values: '1x5 2 1x5 2 1x8'}
      - {series: 'gossip_price_check{job="gossip-price", instance="once", name="signer"}', values: '1x4 0x16'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="SignerPoor", alertstate="firing"})'
        eval_time: 14m
      - expr: 'count by (instance) (ALERTS{alertname="SignerPoor", alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - {labels: '{instance="slow"}', value: 1}
          - {labels: '{instance="flapping"}', value: 1}
  - name: 'a node missed a change of the roster: one warning, and after an hour all that follows from it'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="roster"}', values: '1x80'}
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x80'}
      - {series: 'gossip_price_roster_grace{job="gossip-price", instance="a"}', values: '1x60 0x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="backlog"}', values: '1x80'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="own_prices"}', values: '0x60 1x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", step="fetched"}', values: '0x80'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", step="verified"}', values: '0x80'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", step="stored"}', values: '0x80'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '30x80'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '30x80'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a"}', values: '30x80'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a"}', values: '30x80'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '1x80'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x80'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x01"}', values: '1x80'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 59m
        exp_samples:
          - {labels: '{alertname="RosterDiffers"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="RosterDiffers"}', value: 1}
          - {labels: '{alertname="QuorumLost"}', value: 1}
          - {labels: '{alertname="NoOwnPrice"}', value: 1}
          - {labels: '{alertname="NoQuorum"}', value: 1}
          - {labels: '{alertname="BacklogOld"}', value: 1}
          - {labels: '{alertname="PricesNotStored"}', value: 1}
          - {labels: '{alertname="FewPeers"}', value: 1}
          - {labels: '{alertname="MemberSilent"}', value: 1}
      - expr: 'count(ALERTS{alertname="RosterDiffers", alertstate="firing"})'
        eval_time: 4m
      - expr: 'count(ALERTS{alertname="RosterDiffers", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'a node keeps restarting; an upgrade and its way back are not that'
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="gossip-price", instance="a"}', values: '0+60x10 600x40'}
      - {series: 'process_start_time_seconds{job="gossip-price", instance="b"}', values: '0x5 300x5 600x5 900x33'}
      - {series: 'process_start_time_seconds{job="else", instance="c"}', values: '0+60x50'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeRestarting", alertstate="firing"})'
        eval_time: 3m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeRestarting", alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeRestarting", alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeRestarting", alertstate="firing"})'
        eval_time: 26m
  - name: 'a node that is down names its member, also after a change of its key'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x9 0x20'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="a", member="0x01"}', values: '1x3 stale'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="a", member="0x02"}', values: '_x4 240x5 stale'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 29m
        exp_samples:
          - {labels: '{instance="a", member="0x02"}', value: 1}
  - name: 'one network loses a target, one all; in a third a node moves to another address'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a", network="one"}', values: '1x90'}
      - {series: 'up{job="gossip-price", instance="b", network="one"}', values: '1x9 stale'}
      - {series: 'up{job="gossip-price", instance="c", network="all"}', values: '1x9 stale'}
      - {series: 'up{job="gossip-price", instance="d", network="moves"}', values: '1x9 stale'}
      - {series: 'up{job="gossip-price", instance="e", network="moves"}', values: '_x12 1x78'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="TargetsLost", alertstate="firing"})'
        eval_time: 12m
      - expr: 'count by (network) (ALERTS{alertname="TargetsLost", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{network="one"}', value: 1}
          - {labels: '{network="all"}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="TargetsLost", alertstate="firing"})'
        eval_time: 75m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoTargets", alertstate="firing"})'
        eval_time: 15m
  - name: 'all targets are lost: one alert'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x9 stale'}
      - {series: 'up{job="else", instance="x"}', values: '1x30'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoTargets", alertstate="firing"})'
        eval_time: 11m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoTargets", alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="NoTargets"}', value: 1}
  - name: 'a planned change: c joins, b leaves, is stopped and later taken off the targets'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x150'}
      - {series: 'up{job="gossip-price", instance="b"}', values: '1x19 0x29 stale'}
      - {series: 'up{job="gossip-price", instance="c"}', values: '_x5 1x145'}
      - {series: 'gossip_price_roster_grace{job="gossip-price", instance="a"}', values: '0x150'}
      - {series: 'gossip_price_roster_grace{job="gossip-price", instance="b"}', values: '0x9 1x9 stale'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", member="0x0b"}', values: '0x9 stale'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="b", member="0x0a"}', values: '0x9 1x9 stale'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", pair="ETH-USD"}', values: '0x150'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="b", pair="ETH-USD"}', values: '0x9 1+1x9 stale'}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[150m])', eval_time: 150m}
  - name: 'a round that all miss; in another network one node of two misses it'
    interval: 1m
    input_series:
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", network="all", pair="ETH-USD"}', values: '0x4 1x25'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="b", network="all", pair="ETH-USD"}', values: '0x4 1x25'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="c", network="one", pair="ETH-USD"}', values: '0x4 1x25'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="d", network="one", pair="ETH-USD"}', values: '0x30'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="RoundMissed", alertstate="firing"})'
        eval_time: 6m
      - expr: 'count by (network) (ALERTS{alertname="RoundMissed", alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{network="all"}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="RoundMissed", alertstate="firing"})'
        eval_time: 16m
  - name: 'one node can not reach the database, and the other stores the prices'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="store"}', values: '2x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="store"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="DatabaseDown", alertstate="firing"})'
        eval_time: 20m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="a", name="store"}', value: 1}
  - name: 'one node of three is cut off, has no price and lacks a source: that is no outage of the network'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_possible"}', values: '2x9'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="quorum_possible"}', values: '0x9'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="quorum_possible"}', values: '0x9'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="price"}', values: '2x9'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="price"}', values: '0x9'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="price"}', values: '0x9'}
      - {series: 'gossip_price_source_silent{job="gossip-price", instance="a", source="kraken"}', values: '1x9'}
      - {series: 'gossip_price_source_silent{job="gossip-price", instance="b", source="kraken"}', values: '0x9'}
      - {series: 'gossip_price_source_silent{job="gossip-price", instance="c", source="kraken"}', values: '0x9'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", step="fetched"}', values: '0x9'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x9'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="QuorumLost", alertstate="firing"})'
        eval_time: 9m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NoPrices", alertstate="firing"})'
        eval_time: 9m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="SourceDown", alertstate="firing"})'
        eval_time: 9m
  - name: 'a relay that is not ready for long, and one that is not for a moment'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_ready{job="gossip-price-relay", instance="a"}', values: '1 0x20'}
      - {series: 'gossip_price_relay_ready{job="gossip-price-relay", instance="b"}', values: '1 0 0 0 1x17'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayNotReady", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayNotReady", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'a ready relay with a silent pair, and one whose nodes pause briefly'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_nodes_silent{job="gossip-price-relay", instance="a", pair="ETH-USD"}', values: '0 1 1 0x7'}
      - {series: 'gossip_price_relay_nodes_silent{job="gossip-price-relay", instance="a", pair="EUR-USD"}', values: '0x10'}
      - {series: 'gossip_price_relay_nodes_silent{job="gossip-price-relay", instance="b", pair="ETH-USD"}', values: '0 1 0x8'}
      - {series: 'gossip_price_relay_ready{job="gossip-price-relay", instance="a"}', values: '1x10'}
    promql_expr_test:
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayNodesSilent", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayNodesSilent", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a", pair="ETH-USD"}', value: 1}
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayNodesSilent", alertstate="firing"})'
        eval_time: 6m
  - name: 'a cap that applies on two nodes, and one that applies only briefly in another network'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", network="x", instance="a", name="caps"}', values: '0 1x9'}
      - {series: 'gossip_price_check{job="gossip-price", network="x", instance="b", name="caps"}', values: '0 1x9'}
      - {series: 'gossip_price_check{job="gossip-price", network="y", instance="c", name="caps"}', values: '0 1 0x8'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="PriceCapped", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (network) (ALERTS{alertname="PriceCapped", alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{network="x"}', value: 1}
  - name: 'a ready relay with one paused pair, which is then resumed'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_paused{job="gossip-price-relay", instance="a", pair="ETH-USD"}', values: '0 1 1 0x7'}
      - {series: 'gossip_price_relay_paused{job="gossip-price-relay", instance="a", pair="EUR-USD"}', values: '0x10'}
      - {series: 'gossip_price_relay_ready{job="gossip-price-relay", instance="a"}', values: '1x10'}
    promql_expr_test:
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayPairPaused", alertstate="firing"})'
        eval_time: 0m
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayPairPaused", alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a", pair="ETH-USD"}', value: 1}
      - expr: 'count by (instance, pair) (ALERTS{alertname="RelayPairPaused", alertstate="firing"})'
        eval_time: 6m
  - name: 'a stalled mirror triggers only its own alert, unlike one that pauses briefly or only has a warning'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price-mirror", instance="a"}', values: '1x30'}
      - {series: 'gossip_price_mirror_stalled{job="gossip-price-mirror", instance="a"}', values: '0 1x29'}
      - {series: 'gossip_price_mirror_check{job="gossip-price-mirror", instance="a", name="sources"}', values: '2x30'}
      - {series: 'gossip_price_mirror_check{job="gossip-price-mirror", instance="a", name="store"}', values: '2x30'}
      - {series: 'gossip_price_mirror_stalled{job="gossip-price-mirror", instance="b"}', values: '0 1x3 0x25'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="MirrorStalled", alertstate="firing"})'
        eval_time: 5m
      - expr: 'count by (instance) (ALERTS{alertname="MirrorStalled", alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[30m]))'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="MirrorStalled", instance="a"}', value: 1}
  - name: 'a feed that stands still, and one that gets a price every two hours'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="a", pair="ETH-USD"}', values: '0x200'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="b", pair="ETH-USD"}', values: '0x120 7200x79'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="a"}', values: '3600x200'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="b"}', values: '3600x200'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayFeedOld", alertstate="firing"})'
        eval_time: 140m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayFeedOld", alertstate="firing"})'
        eval_time: 141m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayFeedOld", alertstate="firing"})'
        eval_time: 200m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'a halt excuses the age of only its own on-chain price, and only while it lasts'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="a", pair="ETH-USD"}', values: '0x200'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="a", pair="EUR-USD"}', values: '0x200'}
      - {series: 'gossip_price_relay_halted{job="gossip-price-relay", instance="a", pair="ETH-USD"}', values: '0x200'}
      - {series: 'gossip_price_relay_halted{job="gossip-price-relay", instance="a", pair="EUR-USD"}', values: '1x180 0x19'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="a"}', values: '3600x200'}
    promql_expr_test:
      - expr: 'count by (pair) (ALERTS{alertname="RelayFeedOld", alertstate="firing"})'
        eval_time: 180m
        exp_samples:
          - {labels: '{pair="ETH-USD"}', value: 1}
      - expr: 'count by (pair) (ALERTS{alertname="RelayFeedOld", alertstate="firing"})'
        eval_time: 200m
        exp_samples:
          - {labels: '{pair="ETH-USD"}', value: 1}
          - {labels: '{pair="EUR-USD"}', value: 1}
  - name: 'a halted pair does not hide that no other price is being fetched'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="price"}', values: '2x20'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched"}', values: '0x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="EUR-USD", step="fetched"}', values: '0+60x20'}
      - {series: 'gossip_price_halted{job="gossip-price", instance="a", pair="EUR-USD"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="NoPrices", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'coins for two days, also after midnight; coins for ten; a balance that is not known yet'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_balance{job="gossip-price-relay", instance="a"}', values: '0.02x30'}
      - {series: 'gossip_price_relay_balance{job="gossip-price-relay", instance="b"}', values: '0.1x30'}
      - {series: 'gossip_price_relay_balance{job="gossip-price-relay", instance="c"}', values: '0x30'}
      - {series: 'gossip_price_relay_spent{job="gossip-price-relay", instance="a"}', values: '0.01x4 0x25'}
      - {series: 'gossip_price_relay_spent{job="gossip-price-relay", instance="b"}', values: '0.01x4 0x25'}
      - {series: 'gossip_price_relay_spent{job="gossip-price-relay", instance="c"}', values: '0.01x4 0x25'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayBalanceLow", alertstate="firing"})'
        eval_time: 9m
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="RelayBalanceLow", alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
  - name: 'a crash pages before the daily limit runs out, and steady spending only warns, also after a restart'
    interval: 1m
    input_series:
      - {series: 'gossip_price_relay_spent{instance="crash"}', values: '0+0.125x24'}
      - {series: 'gossip_price_relay_spent{instance="steady"}', values: '2+0.002x5 0 2.014+0.002x17'}
      - {series: 'gossip_price_relay_spent{instance="calm"}', values: '0.1x10 1.4x13'}
      - {series: 'gossip_price_relay_max_spend{instance="crash"}', values: '3x24'}
      - {series: 'gossip_price_relay_max_spend{instance="steady"}', values: '3x24'}
      - {series: 'gossip_price_relay_max_spend{instance="calm"}', values: '3x24'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="RelayBudgetLow", alertstate="firing"})'
        eval_time: 0m
      - expr: 'count by (instance) (ALERTS{alertname="RelayBudgetLow", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="crash"}', value: 1}
          - {labels: '{instance="steady"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="RelayBudgetRunningOut", alertstate="firing"})'
        eval_time: 12m
      - expr: 'count by (instance) (ALERTS{alertname="RelayBudgetRunningOut", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="crash"}', value: 1}
  - name: 'one source is silent, another one frozen, a third is well'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources"}', values: '1x9'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="kraken"}', values: '3+1x9'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="gemini"}', values: '0x9'}
      - {series: 'gossip_price_source_frozen{job="gossip-price", instance="a", source="gemini"}', values: '1x9'}
      - {series: 'gossip_price_source_frozen{job="gossip-price", instance="a", source="coinbase"}', values: '0x9'}
    promql_expr_test:
      - expr: 'count by (source) (ALERTS{alertname="SourceWrong", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{source="kraken"}', value: 1}
          - {labels: '{source="gemini"}', value: 1}
  - name: 'a target gets another label: that hides no node that is down'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a"}', values: '1x3 stale'}
      - {series: 'up{job="gossip-price", instance="a", zone="x"}', values: '_x4 1x5 0x20'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="a", member="0x01"}', values: '1x3 stale'}
      - {series: 'gossip_price_start_timestamp_seconds{job="gossip-price", instance="a", member="0x01", zone="x"}', values: '_x4 1x5 stale'}
    promql_expr_test:
      - expr: 'count by (instance, member, kind, name) (ALERTS{alertname="NodeDown", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="a", member="0x01"}', value: 1}
  - name: 'Prometheus restarts with another address of a node, so both series count for five minutes'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a:9000"}', values: '1x20'}
      - {series: 'up{job="gossip-price", instance="a:9100"}', values: '_x21 1x30'}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[50m])', eval_time: 50m}
  - name: 'a flapping database that stores nothing fails the backlog check'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="store"}', values: '0 2 0 2 0 2 0 2 0 2 0'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="backlog"}', values: '0 0 2x8'}
    promql_expr_test:
      - expr: 'count by (name) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{name="backlog"}', value: 1}
  - name: 'a node that keeps restarting without a signed price alerts despite failed scrapes, and a new node does not'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", network="restarts", name="quorum_reached"}', values: '2 stale 2 stale 2 stale 2 stale 2'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", network="new", name="quorum_reached"}', values: '2 0x7'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="QuorumLost", alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - {labels: '{network="restarts"}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{network="restarts"}', value: 1}
  - name: 'stopped nodes do not dilute the majority for QuorumLost'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_possible"}', values: '0 2x4'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="quorum_reached"}', values: '0 stale'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="QuorumLost", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{}', value: 1}
  - name: 'CheckFailing does not repeat NoQuorum'
    interval: 1m
    input_series:
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified"}', values: '0x15'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a"}', values: '60x15'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a"}', values: '5x15'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_reached"}', values: '0x4 2x10'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="NoQuorum", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="CheckFailing", alertstate="firing"})'
        eval_time: 15m
  - name: 'one of four members is 3% off from 1m to 6m, with 20-second rounds'
    interval: 1m
    input_series:
      # A higher value, because the action's topk breaks ties at random.
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="safety_margin"}', values: '0 0 1.1x5 0x22'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="safety_margin"}', values: '0 0 1x5 0x22'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="safety_margin"}', values: '0 0 1x5 0x22'}
      - {series: 'gossip_price_check{job="gossip-price", instance="d", name="safety_margin"}', values: '0x30'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a"}', values: '1 0x5 1x23'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="b"}', values: '1 0x5 1x23'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="c"}', values: '1 0x5 1x23'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="d"}', values: '1 0x5 1x23'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="SafetyMarginLow", alertstate="firing"})'
        eval_time: 3m
      - expr: 'count by (network) (ALERTS{alertname="SafetyMarginLow", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="SafetyMarginLow", alertstate="firing"})'
        eval_time: 25m
    alert_rule_test:
      - alertname: SafetyMarginLow
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: gossip-price, severity: warning}
            exp_annotations:
              summary: 'The network can tolerate 0 more failures'
              description: >-
                Most nodes report a member that is online but persistently an outlier or sends no prices, or have
                had no spare member for over 25 minutes of the last hour. Offline members trigger MemberSilent instead.
              action: >-
                Run `gossip-price status --url http://a` to see which member is at fault, and ask its operator to
                check its sources and clock. Postpone restarts of the other members.
              runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#safetymarginlow
  - name: 'SafetyMarginLow fires for a lasting or flapping fault, and keeps firing between flaps'
    interval: 1m
    input_series:
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="lasting"}', values: '0x90'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="lasting"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="lasting"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="flapping"}', values: '0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4 0x4 1x4'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="flapping"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="flapping"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="outlier"}', values: '2x90'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", network="outlier", name="safety_margin"}', values: '1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1 0x2'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="SafetyMarginLow", alertstate="firing"})'
        eval_time: 26m
        exp_samples:
          - {labels: '{network="lasting"}', value: 1}
          - {labels: '{network="outlier"}', value: 1}
      - expr: 'count by (network) (count_over_time(ALERTS{alertname="SafetyMarginLow", alertstate="firing"}[30m]) >= 30)'
        eval_time: 85m
        exp_samples:
          - {labels: '{network="lasting"}', value: 1}
          - {labels: '{network="flapping"}', value: 1}
          - {labels: '{network="outlier"}', value: 1}
  - name: 'SafetyMarginLow ignores a roster without a spare member, a missed round, restarts, outages and offline members'
    interval: 1m
    input_series:
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="no spare until 70m"}', values: '0x69 1x20'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="no spare until 70m"}', values: '3x69 4x20'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="no spare until 70m"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="largest quorum"}', values: '0x90'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="largest quorum"}', values: '40x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="largest quorum"}', values: '31x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="missed round"}', values: '1x9 0x9 1x70'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="missed round"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="missed round"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="rolling restart"}', values: '1x4 0 1 0 1 0x11 1 0 1x67'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="rolling restart"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="rolling restart"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="outage"}', values: '1 -1x59 1x29'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="outage"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="outage"}', values: '3x90'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="offline"}', values: '1 0x69 1x19'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="offline"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="offline"}', values: '3x90'}
      - {series: 'gossip_price_member_silent{job="gossip-price", instance="a", network="offline", member="0x01"}', values: '0 1x59 0x29'}
      - {series: 'gossip_price_safety_margin{job="gossip-price", instance="a", network="slow rollout"}', values: '1 0x69 1x19'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", network="slow rollout"}', values: '4x90'}
      - {series: 'gossip_price_roster_quorum{job="gossip-price", instance="a", network="slow rollout"}', values: '3x90'}
      - {series: 'gossip_price_members_mismatched{job="gossip-price", instance="a", network="slow rollout"}', values: '0 1x69 0x19'}
    promql_expr_test:
      - expr: 'max_over_time(ALERTS{alertname="SafetyMarginLow"}[90m])'
        eval_time: 90m
  - name: 'DuplicateKey fires once on any report, and keeps firing between reports'
    interval: 1m
    input_series:
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="duplicate_key"}', values: '0 0 1 0x5 1 0x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="b", name="duplicate_key"}', values: '0x30'}
      - {series: 'gossip_price_check{job="gossip-price", instance="c", name="duplicate_key"}', values: '0x30'}
    promql_expr_test:
      - expr: 'count by (network) (ALERTS{alertname="DuplicateKey", alertstate="firing"})'
        eval_time: 1m
      - expr: 'count by (network) (ALERTS{alertname="DuplicateKey", alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="DuplicateKey", alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: 'count by (network) (ALERTS{alertname="DuplicateKey", alertstate="firing"})'
        eval_time: 30m
  - name: 'no alert for a member with one peer that takes part in every round, or for a non-member without a source'
    interval: 1m
    input_series:
      - {series: 'gossip_price_peers{job="gossip-price", instance="a"}', values: '1x30'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a"}', values: '4x30'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="own_prices"}', values: '0x30'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="quorum_reached"}', values: '0x30'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="b"}', values: '60x30'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="b"}', values: '5x30'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="b", pair="ETH-USD", step="verified"}', values: '0+60x30'}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing", alertname!="NoTargets"}[30m])', eval_time: 30m}
  - name: 'watchers tell a fault from a lack of evidence'
    interval: 1m
    input_series:
      - {series: 'gossip_price_watch_failing{instance="a", pair="ETH-USD"}', values: '0x2 1x9'}
      - {series: 'gossip_price_watch_failing{instance="a", pair="BTC-USD"}', values: '0x12'}
      - {series: 'gossip_price_watch_check{instance="stalled", name="chain"}', values: '0x2 2x9'}
      - {series: 'gossip_price_watch_check{instance="stalled", name="signers"}', values: '0x2 3x9'}
      - {series: 'gossip_price_watch_check{instance="blind", name="chain"}', values: '0x2 3x9'}
      - {series: 'gossip_price_watch_check{instance="blind", name="signers"}', values: '0x2 3x9'}
      - {series: 'gossip_price_watch_check{instance="signers", name="signers"}', values: '0x2 2x9'}
      - {series: 'gossip_price_watch_check{instance="owner", name="owner"}', values: '0x2 1x9'}
    promql_expr_test:
      - expr: 'count by (pair) (ALERTS{alertname="FeedFailing", alertstate="firing"})'
        eval_time: 2m
      - expr: 'count by (pair) (ALERTS{alertname="FeedFailing", alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{pair="ETH-USD"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="ChainStalled", alertstate="firing"})'
        eval_time: 3m
      - expr: 'count by (instance) (ALERTS{alertname="ChainStalled", alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="stalled"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="ContractChanged", alertstate="firing"})'
        eval_time: 2m
      - expr: 'count by (instance) (ALERTS{alertname="ContractChanged", alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{instance="signers"}', value: 1}
          - {labels: '{instance="owner"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="WatcherBlind", alertstate="firing"})'
        eval_time: 7m
      - expr: 'count by (instance) (ALERTS{alertname="WatcherBlind", alertstate="firing"})'
        eval_time: 9m
        exp_samples:
          - {labels: '{instance="blind"}', value: 1}

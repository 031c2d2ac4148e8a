# Unit tests for a target that keeps its address while another label changes, as a pod's revision does in a rollout.
# The change is at 21m. The old series aren't marked as stale, so instant queries see both for 5 minutes.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: 'a healthy node and relay: no alert is even pending'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a", revision="old"}', values: '1x20'}
      - {series: 'up{job="gossip-price", instance="a", revision="new"}', values: '_x21 1x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a", revision="old"}', values: '60x20'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 60x40'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a", revision="old"}', values: '5x20'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 5x40'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a", revision="old"}', values: '30x20'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 30x40'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a", revision="old"}', values: '3x20'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 3x40'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", revision="old"}', values: '4x20'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", revision="new"}', values: '_x21 4x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched", revision="old"}', values: '0+60x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched", revision="new"}', values: '_x21 1260+60x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified", revision="old"}', values: '0+60x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified", revision="new"}', values: '_x21 1260+60x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored", revision="old"}', values: '0+60x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored", revision="new"}', values: '_x21 1260+60x40'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a", revision="old"}', values: '3x20'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a", revision="new"}', values: '_x21 3x40'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a", revision="old"}', values: '0+1x20'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a", revision="new"}', values: '_x21 21+1x40'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="r", revision="old"}', values: '60x20'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="r", revision="new"}', values: '_x21 60x40'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="r", pair="ETH-USD", revision="old"}', values: '0+60x20'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="r", pair="ETH-USD", revision="new"}', values: '_x21 1260+60x40'}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS[1h])', eval_time: 1h}
  - name: 'a failing node and relay: their alerts keep firing'
    interval: 1m
    input_series:
      - {series: 'up{job="gossip-price", instance="a", revision="old"}', values: '1x20'}
      - {series: 'up{job="gossip-price", instance="a", revision="new"}', values: '_x21 1x40'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a", revision="old"}', values: '60x20'}
      - {series: 'gossip_price_round_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 60x40'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a", revision="old"}', values: '5x20'}
      - {series: 'gossip_price_clock_skew_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 5x40'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a", revision="old"}', values: '30x20'}
      - {series: 'gossip_price_settle_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 30x40'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a", revision="old"}', values: '3x20'}
      - {series: 'gossip_price_flush_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 3x40'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", revision="old"}', values: '4x20'}
      - {series: 'gossip_price_roster_members{job="gossip-price", instance="a", revision="new"}', values: '_x21 4x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="fetched", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="verified", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_last_round_timestamp_seconds{job="gossip-price", instance="a", pair="ETH-USD", step="stored", revision="new"}', values: '_x21 0x40'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a", revision="old"}', values: '4x20'}
      - {series: 'gossip_price_clock_offset_seconds{job="gossip-price", instance="a", revision="new"}', values: '_x21 4x40'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a", revision="old"}', values: '1x20'}
      - {series: 'gossip_price_peers{job="gossip-price", instance="a", revision="new"}', values: '_x21 1x40'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="own_prices", revision="old"}', values: '1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="own_prices", revision="new"}', values: '_x21 1x40'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources", revision="old"}', values: '1x20'}
      - {series: 'gossip_price_check{job="gossip-price", instance="a", name="sources", revision="new"}', values: '_x21 1x40'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="gemini", revision="old"}', values: '3x20'}
      - {series: 'gossip_price_source_bad_rounds{job="gossip-price", instance="a", source="gemini", revision="new"}', values: '_x21 3x40'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a", revision="old"}', values: '0+1x20'}
      - {series: 'gossip_price_fetch_seconds_count{job="gossip-price", instance="a", revision="new"}', values: '_x21 21+1x40'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status", revision="old"}', values: '0+2x20'}
      - {series: 'gossip_price_source_errors_total{job="gossip-price", instance="a", source="kraken", cause="status", revision="new"}', values: '_x21 42+2x40'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full", revision="old"}', values: '0+1x20'}
      - {series: 'gossip_price_messages_total{job="gossip-price", instance="a", cause="queue_full", revision="new"}', values: '_x21 21+1x40'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a", revision="old"}', values: '0+1x20'}
      - {series: 'gossip_price_messages_unsent_total{job="gossip-price", instance="a", revision="new"}', values: '_x21 21+1x40'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a", revision="old"}', values: '0+9x20'}
      - {series: 'gossip_price_disagreements_total{job="gossip-price", instance="a", revision="new"}', values: '_x21 189+9x40'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="r", revision="old"}', values: '60x20'}
      - {series: 'gossip_price_relay_heartbeat_seconds{job="gossip-price-relay", instance="r", revision="new"}', values: '_x21 60x40'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="r", pair="ETH-USD", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_relay_round_seconds{job="gossip-price-relay", instance="r", pair="ETH-USD", revision="new"}', values: '_x21 0x40'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 24m
        exp_samples: &firing
          - {labels: '{alertname="ClockOff"}', value: 1}
          - {labels: '{alertname="Disagrees"}', value: 1}
          - {labels: '{alertname="FewPeers"}', value: 1}
          - {labels: '{alertname="MessagesDropped"}', value: 1}
          - {labels: '{alertname="NoOwnPrice"}', value: 1}
          - {labels: '{alertname="NoQuorum"}', value: 1}
          - {labels: '{alertname="PricesNotStored"}', value: 1}
          - {labels: '{alertname="QuorumLost"}', value: 1}
          - {labels: '{alertname="RelayFeedOld"}', value: 1}
          - {labels: '{alertname="SourceFailing"}', value: 1}
          - {labels: '{alertname="SourceWrong"}', value: 1}
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples: *firing
      # Routes in Alertmanager may depend on a target's other labels.
      - expr: 'group by (revision) (ALERTS{alertname=~"NoOwnPrice|NoQuorum|PricesNotStored|RelayFeedOld|SourceWrong"})'
        eval_time: 40m
        exp_samples:
          - {labels: '{revision="new"}', value: 1}
  - name: 'a round is missed just after the change'
    interval: 1m
    input_series:
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", pair="ETH-USD", revision="old"}', values: '0x20'}
      - {series: 'gossip_price_rounds_missed_total{job="gossip-price", instance="a", pair="ETH-USD", revision="new"}', values: '_x21 0 1x10'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="RoundMissed", alertstate="firing"})'
        eval_time: 24m
        exp_samples:
          - {labels: '{}', value: 1}

# Alerting rules for Prometheus 2.42 or later. The runbook in docs/alerts.md is generated from the annotations,
# and scripts/lint.sh runs the unit tests.
#
# Thresholds are derived from settings that each node exports as metrics, so they suit any round length.
# Rules treat each job as one network, unless its targets have different `network` labels.
# A target is identified by job, network and instance. If its other labels change, its old and new series overlap for
# a while. So joins aggregate the side that must be unique, and topk picks the newer timestamp with all its labels.
# An alert that inhibits others (../alertmanager/alertmanager.yml) uses keep_firing_for to outlast them.
groups:
  # Root causes, as seen by a majority of the scraped nodes. Each fires for the network as a whole, before the
  # per-node alerts that it explains.
  - name: gossip-price-causes
    rules:
      - alert: DatabaseDown
        expr: |-
          avg by (job, network) (gossip_price_check{name="store"} == bool 2) > 0.5
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Nodes cannot write to the database'
          description: >-
            The database is unreachable or is rejecting writes. No prices are lost: nodes store them when it
            recovers.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'store'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` for the error. Check the database's availability, disk space and
            credentials, and leave the nodes running.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#databasedown

      # The last-round timestamp shows an outage a round earlier than quorum_reached, but only the check survives
      # restarts. last_over_time bridges the scrapes that fail during a restart.
      - alert: QuorumLost
        expr: |-
          avg by (job, network) (
            max by (job, network, instance) (
              gossip_price_check{name=~"peers|quorum_possible"} == bool 2
              or (
                time() - max by (job, network, instance) (gossip_price_last_round_timestamp_seconds{step="verified"})
                  > bool max by (job, network, instance) (3 * gossip_price_round_seconds + gossip_price_clock_skew_seconds)
                unless on (job, network, instance) gossip_price_check{name="price"} == 2
              )
              or (
                (last_over_time(gossip_price_check{name="quorum_reached"}[2m]) == 2) ^ 0
                unless on (job, network, instance) gossip_price_check{name="price"} == 2
              )
            )
            unless on (job, network, instance) gossip_price_roster_grace == 1
          ) > 0.5
        for: 45s
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Quorum lost: no prices are being signed'
          description: >-
            Most scraped nodes see too few members online, or have had no signed price for two rounds. Missed
            rounds never get a price.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'peers|quorum_possible|quorum_reached'})" $labels.job
            $labels.network | query }}{{ .Labels.instance }}{{ end }}` to see who is offline and who
            disagrees. Start the offline members. If all are online, compare their prices with `gossip-price why
            latest` and the same `--url`.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#quorumlost

      - alert: NoPrices
        expr: |-
          avg by (job, network) (
            gossip_price_check{name="price"} == bool 2
            unless on (job, network, instance) gossip_price_roster_grace == 1
            unless on (job, network, instance) gossip_price_check{name="peers"} == 2
          ) > 0.5 and min by (job, network) (
            time() - gossip_price_last_round_timestamp_seconds{step="fetched"}
              - on (job, network, instance) group_left () 1.5 * max by (job, network, instance) (gossip_price_round_seconds)
            unless on (job, network, instance, pair) gossip_price_halted > 0
          ) > 0
        for: 45s
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Nodes cannot fetch prices'
          description: >-
            Most nodes have had no price for half a round, so nothing is signed. With GP_PRICERULE=first,
            losing the primary source is enough.
          action: >-
            Run `gossip-price why latest --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'price'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` for each source's response. If all fail, check DNS, the proxy and
            the firewall; if only the primary fails, reorder GP_SOURCES and restart the nodes.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noprices

      - alert: SourceDown
        expr: |-
          avg by (job, network, source) (gossip_price_source_silent) > 0.5
        for: 1m
        keep_firing_for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'Source {{ $labels.source }} is down'
          description: >-
            On most nodes, every request to this source failed in the last round that queried it. Signing
            continues unless it is the primary source and GP_PRICERULE=first.
          action: >-
            Run `gossip-price why latest --url http://{{ range printf "topk(1,
            gossip_price_source_silent{job=%q,network=%q,source=%q})" $labels.job $labels.network
            $labels.source | query }}{{ .Labels.instance }}{{ end }}` for the error. If it persists, replace
            the source in GP_SOURCES or GP_FEEDS.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcedown

      # One node's report is enough, because it has signed heartbeats from both copies. The alert outlasts
      # SafetyMarginLow's 15-minute window.
      - alert: DuplicateKey
        expr: |-
          max by (job, network) (gossip_price_check{name="duplicate_key"}) >= 1
        keep_firing_for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'Two nodes are running with the same key'
          description: >-
            Two nodes with one key disconnect each other, so that member may stop signing. The alert clears 15
            minutes after the last report.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'duplicate_key'})" $labels.job $labels.network | query
            }}{{ .Labels.instance }}{{ end }}` to identify the member, and stop one copy. If its operator
            doesn't know both, the key may be stolen: replace it.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#duplicatekey

      # The value is the nodes' median margin. The conditions add up time instead of using `for`, which a flapping
      # fault would reset: over 2 minutes of a failing member, or over 25 minutes without a spare one, which is
      # longer than two default rounds. Time that another alert explains, such as a negative margin, doesn't count.
      # SettingsDiffer or RosterDiffers explains mismatched members. At most 31 members sign a price.
      - alert: SafetyMarginLow
        expr: |-
          clamp_min(floor(quantile by (job, network) (0.5, gossip_price_safety_margin)), 0)
          and (
            count_over_time((avg by (job, network) (gossip_price_check{name="safety_margin"}) > 0.5)[15m:30s]) > 4
            or count_over_time((
              quantile by (job, network) (0.5, gossip_price_safety_margin) == 0
              and on (job, network) clamp_max(gossip_price_roster_members, 31) > gossip_price_roster_quorum
              unless on (job, network) ALERTS{alertname=~"MemberSilent|DuplicateKey", alertstate="firing"}
              unless on (job, network) gossip_price_members_mismatched > 0
            )[1h:1m]) > 25
          )
        keep_firing_for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The network can tolerate {{ $value }} more failure{{ if ne $value 1.0 }}s{{ end }}'
          description: >-
            Most nodes report a member that is online but persistently an outlier or sends no prices, or have
            had no spare member for over 25 minutes of the last hour. Offline members trigger MemberSilent instead.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'safety_margin'})" $labels.job $labels.network | query
            }}{{ .Labels.instance }}{{ end }}` to see which member is at fault, and ask its operator to check its
            sources and clock. Postpone restarts of the other members.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#safetymarginlow

      # Inhibition would end with the outage, while this rule's lookback window still covers it. So the
      # expression excludes recent root-cause alerts itself.
      - alert: RoundMissed
        expr: |-
          avg by (job, network, pair) (
            max by (job, network, instance, pair) (increase(gossip_price_rounds_missed_total[10m])) > bool 0
            unless on (job, network, instance) max_over_time(gossip_price_roster_grace[15m]) == 1
            unless on (job, network, instance, pair)
              max_over_time(ALERTS{alertname="NoQuorum", alertstate="firing"}[15m])
          ) > 0.5
          unless on (job, network)
            max_over_time(ALERTS{alertname=~"QuorumLost|NoPrices", alertstate="firing"}[15m])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'A round ended without a signed {{ $labels.pair }} price'
          description: 'Most nodes missed a round in the last 10 minutes, and no other alert explains it.'
          action: >-
            Find the round's time in `gossip_price_rounds_missed_total`, then run `gossip-price why TIME --url
            http://{{ range printf "topk(1, gossip_price_rounds_missed_total{job=%q,network=%q})" $labels.job
            $labels.network | query }}{{ .Labels.instance }}{{ end }}`.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#roundmissed

  # Stopped processes and missing scrape targets.
  - name: gossip-price-targets
    rules:
      # The join adds the `member` label, so that this alert can inhibit MemberSilent. A node that was removed
      # from the roster is exempt for an hour.
      - alert: NodeDown
        expr: |-
          (
            up{job=~"gossip-price.*"} * on (job, network, instance) group_left (member)
              topk by (job, network, instance) (
                1, max_over_time(gossip_price_start_timestamp_seconds[1d])
              ) ^ 0
            or on (job, network, instance) up{job=~"gossip-price.*"}
          ) == 0
          unless on (job, network, instance) last_over_time(gossip_price_roster_grace[1h]) == 1
        for: 90s
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is down'
          description: >-
            Prometheus can't scrape a node, bootstrap node or relay. Signing continues while a quorum is
            online, and a bootstrap outage only prevents new nodes from joining.
          action: >-
            Try `curl http://{{ $labels.instance }}/metrics`. If that fails, read the process's log
            (`journalctl -u 'gossip-price*'` or `docker compose logs`) and restart it. If it works, check that
            Prometheus can reach that address.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#nodedown

      - alert: NodeRestarting
        expr: |-
          changes(process_start_time_seconds{job=~"gossip-price.*"}[1h]) >= 4
          and changes(process_start_time_seconds{job=~"gossip-price.*"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps restarting'
          description: 'The process restarted at least four times in the last hour.'
          action: >-
            Check the log of {{ $labels.instance }}, then `dmesg` for out-of-memory kills. Liveness probes
            must use /healthz, not /readyz.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noderestarting

      # Compares target counts, because a node may come back at a different address. Nodes that were removed
      # from the roster are exempt. The earlier count must have lasted 7 minutes, because Prometheus keeps the
      # series of old addresses for 5 minutes after it restarts.
      - alert: TargetsLost
        expr: |-
          max_over_time(
            min_over_time(
              count by (job, network) (
                up{job=~"gossip-price.*"} unless last_over_time(gossip_price_roster_grace[1h]) == 1
              )[7m:1m]
            )[1h:1m]
          ) > (
            count by (job, network) (
              last_over_time(up{job=~"gossip-price.*"}[3m])
              or last_over_time(gossip_price_roster_grace[65m]) == 1
            )
            or 0 * max_over_time(count by (job, network) (up{job=~"gossip-price.*"})[1h:1m])
          )
          and on () count(up{job=~"gossip-price.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Job {{ $labels.job }} had {{ $value }} targets and has lost at least one'
          description: >-
            A target disappeared from Prometheus and is unmonitored. The alert clears after an hour
            regardless.
          action: >-
            To find the target, query `last_over_time(up[1h]) unless up` in Prometheus. Unless you removed it
            deliberately, restore it in prometheus.yml or your service discovery.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#targetslost

      - alert: NoTargets
        expr: |-
          absent(up{job=~"gossip-price.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus has no gossip-price targets'
          description: 'No job whose name starts with gossip-price has any targets.'
          action: >-
            Fix the job names and targets in prometheus.yml, and reload Prometheus. Until then, no node is monitored.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#notargets

  # Problems reported by individual nodes.
  - name: gossip-price
    rules:
      - alert: NodeNotReady
        expr: |-
          gossip_price_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: 'The node has failed its readiness check for 5 minutes.'
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}`, and follow the remedy of the first problem.
            Causes are listed above their consequences.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#nodenotready

      # last_over_time keeps a restart from resetting `for`. NoQuorum clears first, so it can't inhibit
      # quorum_reached in Alertmanager.
      - alert: CheckFailing
        expr: |-
          last_over_time(gossip_price_check[2m]) == 2
          unless (
            gossip_price_check{name="quorum_reached"}
            and on (job, network, instance) ALERTS{alertname="NoQuorum", alertstate="firing"}
          )
        for: 5m
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Health check {{ $labels.name }} is failing on {{ $labels.instance }}'
          description: 'A health check has been failing on this node for 5 minutes.'
          action: 'Run `gossip-price status --url http://{{ $labels.instance }}` for the cause and remedy.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#checkfailing

      - alert: SignerPoor
        expr: |-
          gossip_price_check{name="signer"} > 0
          unless on (job, network, instance) ALERTS{alertname="CheckFailing", name="signer", alertstate="firing"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The KMS or HSM of {{ $labels.instance }} is slow or unreliable'
          description: 'For 15 minutes, the remote signer has been too slow, or some of its signatures have failed.'
          action: 'Run `gossip-price status --url http://{{ $labels.instance }}` for its latency or failures.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#signerpoor

      - alert: NoOwnPrice
        expr: |-
          time() - topk by (job, network, instance, pair) (1, gossip_price_last_round_timestamp_seconds{step="fetched"})
            > on (job, network, instance) group_left ()
            3 * max by (job, network, instance) (gossip_price_round_seconds)
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has fetched no {{ $labels.pair }} price for {{ $value | humanizeDuration }}
          description: >-
            This node's sources have failed or disagreed on a pair for at least two rounds.
          action: >-
            Run `gossip-price why latest --url http://{{ $labels.instance }}` for each source's response.
            If they disagree in a volatile market, set GP_PRICERULE=median and GP_MEDIANTOLERANCE.
            Remove delisted pairs from GP_PAIRS on all nodes.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noownprice

      - alert: NoQuorum
        expr: |-
          time() - topk by (job, network, instance, pair) (1, gossip_price_last_round_timestamp_seconds{step="verified"})
            > on (job, network, instance) group_left ()
            max by (job, network, instance) (3 * gossip_price_round_seconds + gossip_price_clock_skew_seconds)
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        keep_firing_for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} has seen no signed {{ $labels.pair }} price for {{ $value |
            humanizeDuration }}
          description: 'This node has seen no signed price for a pair for at least two rounds.'
          action: >-
            Run `gossip-price why latest --url http://{{ $labels.instance }}` to compare the members' prices.
            If only this node is affected, check its connectivity.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noquorum

      - alert: PricesNotStored
        expr: |-
          time() - topk by (job, network, instance, pair) (1, gossip_price_last_round_timestamp_seconds{step="stored"})
            > on (job, network, instance) group_left ()
            max by (job, network, instance) (
              3 * gossip_price_round_seconds + gossip_price_settle_seconds + 10 * gossip_price_flush_seconds
            )
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} has seen no {{ $labels.pair }} price stored for {{ $value |
            humanizeDuration }}
          description: 'This node has seen no new database row for a pair for more than two rounds.'
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}`, and follow the remedy of the first problem.
            Leave the node running: signed prices wait in its journal until they are stored.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#pricesnotstored

      - alert: BacklogOld
        expr: |-
          gossip_price_check{name="backlog"} >= 1
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not storing prices on time'
          description: 'Signed prices are reaching the database late. They stay in the journal until stored.'
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}`. Check the load and locks of this
            node's database, and that its roster is up to date.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#backlogold

      - alert: FalseRows
        expr: |-
          gossip_price_false_rows > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} found invalid rows in the database: {{ $value }}'
          description: >-
            Database rows fail verification. Nodes ignore them, but readers that don't verify may use them.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for their IDs. Find out who wrote
            them, then delete the invalid rows but not the unreadable ones.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#falserows

      - alert: UnreadableRows
        expr: |-
          gossip_price_check{name="rows"} >= 1
          unless on (job, network, instance) gossip_price_false_rows > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} found unreadable rows in the database'
          description: >-
            The node can't decode some database rows. Don't delete them: they may be valid.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for their IDs, then fix the bad
            value or column type.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#unreadablerows

      - alert: HistoryGap
        expr: |-
          gossip_price_check{name="history"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The database of {{ $labels.instance }} is missing old prices'
          description: >-
            The node was away for longer than catch-up covers, and its database is missing prices from that time.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for the `mirror` command that copies them.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#historygap

      # Inhibition would end with the outage, while this rule's lookback window still covers it. So the
      # expression excludes recent root-cause alerts itself.
      - alert: SourceFailing
        expr: |-
          sum by (job, network, instance, source) (increase(gossip_price_source_errors_total[1h]))
            > on (job, network, instance) group_left ()
            sum by (job, network, instance) (increase(gossip_price_fetch_seconds_count[1h]))
          unless on (job, network, source)
            max_over_time(ALERTS{alertname=~"SourceDown|SourceWrong", alertstate="firing"}[1h])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value | humanize }} requests from {{ $labels.instance }} to {{ $labels.source }} failed in the
            last hour
          description: >-
            In the last hour, failed requests to a source outnumbered the node's successful fetches.
          action: >-
            Run `curl -s http://{{ $labels.instance }}/metrics | grep source_errors`. The cause `status` means
            an HTTP error, such as rate limiting, while `timeout` and `unreachable` point to the network.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcefailing

      # The join adds the `source` label, so that SourceDown inhibits this alert only for the same source. A
      # source that has recovered is exempt for 10 minutes, because the check isn't updated until the next
      # round.
      - alert: SourceWrong
        expr: |-
          (
            max by (job, network, instance, name) (gossip_price_check{name="sources"} >= 1)
              * on (job, network, instance) group_right (name)
              (gossip_price_source_bad_rounds >= 3 or gossip_price_source_frozen == 1) ^ 0
            or on (job, network, instance) gossip_price_check{name="sources"} >= 1
          )
          unless on (job, network, instance, source)
            max_over_time(gossip_price_source_silent[10m]) > gossip_price_source_silent
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ or $labels.source "A source" }} is failing, frozen, an outlier or unconfirmed on {{ $labels.instance }}
          description: >-
            A source has failed, been an outlier or no longer listed a pair for three rounds, its price has been
            frozen for at least an hour, or a pair is down to one source or to too few for its tolerance.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for details. If it persists, replace
            or add a source in GP_SOURCES or GP_FEEDS.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcewrong

      - alert: PriceCapped
        expr: |-
          max by (job, network) (gossip_price_check{name="caps"}) >= 1
        for: 1m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A price is above its cap'
          description: >-
            Nodes sign the cap instead of the price. If the price is right, the asset is underpriced, which can
            cause liquidations.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'caps'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` for both values, and compare them with a price that you trust. If the price
            is right, raise `cap` or `cap_growth` on every node.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#pricecapped

      - alert: ClockOff
        expr: |-
          max by (job, network, instance) (abs(gossip_price_clock_offset_seconds))
            > 0.5 * max by (job, network, instance) (gossip_price_clock_skew_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock on {{ $labels.instance }} is off by {{ $value | humanizeDuration }}'
          description: >-
            The node's clock is off by more than half of GP_CLOCKSKEW. Beyond GP_CLOCKSKEW, peers may ignore
            its observations.
          action: 'Check NTP on {{ $labels.instance }} with `timedatectl`.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#clockoff

      - alert: FewPeers
        expr: |-
          max by (job, network, instance) (gossip_price_peers)
            < 2 * clamp_max(max by (job, network, instance) (gossip_price_roster_members) - 1, 192) / 3
          and on (job, network, instance) gossip_price_check{name=~"own_prices|quorum_reached"} >= 1
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has too few peers: {{ $value }}'
          description: >-
            The node is connected to fewer than two thirds of the other members, and it is missing signed prices
            or its observations aren't contributing to them.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` to list connections. Check the
            firewall, GP_EXTERNALADDR and the bootstrap nodes.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#fewpeers

      - alert: MemberSilent
        expr: |-
          avg by (job, network, member) (
            gossip_price_member_silent unless on (job, network, instance) gossip_price_roster_grace == 1
          ) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if eq $labels.member "all" }}A member{{ else }}Member {{ $labels.member }}{{ end }}
            is offline or silent
          description: >-
            Most nodes aren't receiving a member's status heartbeats, so the network tolerates fewer failures.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_member_silent{job=%q,network=%q,member=%q})" $labels.job $labels.network
            $labels.member | query }}{{ .Labels.instance }}{{ end }}` to see which member it is, and contact
            its operator.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#membersilent

      # `for` is longer than the lookback window, so a single burst doesn't fire the alert.
      - alert: MessagesDropped
        expr: |-
          sum by (job, network, instance) (increase(gossip_price_messages_total{cause=~"queue_full|throttled"}[5m]))
            + sum by (job, network, instance) (increase(gossip_price_messages_unsent_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} dropped {{ $value | humanize }} messages in 5 minutes'
          description: 'Gossip queues keep overflowing because this node or a peer is overloaded.'
          action: >-
            Run `curl -s http://{{ $labels.instance }}/metrics | grep messages_`; `unsent` points to a slow
            peer. Give the overloaded node more CPU, or reduce GP_PAIRS.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#messagesdropped

      - alert: PeerCut
        expr: |-
          increase(gossip_price_peers_cut_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} banned a peer'
          description: 'A peer was banned for 10 minutes for flooding or invalid messages.'
          action: >-
            Search the log of {{ $labels.instance }} for "peer banned". Check that peer's version and
            settings.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#peercut

      - alert: Disagrees
        expr: |-
          sum by (job, network, instance) (increase(gossip_price_disagreements_total[1h]))
            > 0.5 * 3600 / max by (job, network, instance) (gossip_price_round_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} observed {{ $value | humanize }} outlier prices in the last hour'
          description: >-
            This node's prices are often more than GP_MAXDEVIATION from the median: more than once every two
            rounds over the last hour.
          action: >-
            Run `gossip-price why latest --url http://{{ $labels.instance }}`. Look for different GP_SOURCES
            or a caching proxy.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#disagrees

      - alert: LinkPoor
        expr: |-
          max by (job, network, kind) (gossip_price_findings{kind=~"receives|not_connected|hub"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Poor connectivity between members ({{ $labels.kind }})'
          description: >-
            One member's observations aren't reaching another. With `not_connected`, the two have no direct
            connection. With `hub`, the members reach each other only through one, and prices stop without it.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{job=%q,network=%q,kind=%q})" $labels.job $labels.network $labels.kind |
            query }}{{ .Labels.instance }}{{ end }}` to identify them. Check their firewalls, NAT and
            GP_EXTERNALADDR.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#linkpoor

      - alert: SettingsDiffer
        expr: |-
          max by (job, network, kind) (gossip_price_findings{kind=~"settings|store"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if eq $labels.kind "store" }}A member's separate database is falling behind{{ else }}Members are
            configured differently{{ end }}
          description: >-
            Members differ in a setting that must match (`settings`), or a member's separate database is falling
            behind (`store`).
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{job=%q,network=%q,kind=%q})" $labels.job $labels.network $labels.kind |
            query }}{{ .Labels.instance }}{{ end }}` to find the member. Fix the setting and restart that node, or
            check its database.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#settingsdiffer

      - alert: RosterDiffers
        expr: |-
          max by (job, network) (gossip_price_check{name="roster"}) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A node has an outdated or invalid roster'
          description: >-
            A node's roster is outdated or can't be loaded. A node that misses a roster change stops storing
            prices, and may stop signing.
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'roster'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` to find the node, and copy the latest roster to it. No restart is
            needed.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#rosterdiffers

      - alert: VersionSkew
        expr: |-
          count by (network) (count by (network, version) (gossip_price_build_info)) > 1
          or max by (network) (gossip_price_findings{kind=~"version|protocol"}) > 0
        for: 6h
        labels: {severity: info}
        annotations:
          summary: 'Nodes are running different versions'
          description: 'Nodes have run different software or protocol versions for 6 hours.'
          action: >-
            Run `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{network=%q,kind=~'version|protocol'})" $labels.network | query }}{{
            .Labels.instance }}{{ end }}` to find the outdated nodes, and upgrade them.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#versionskew

      - alert: DiskLow
        expr: |-
          gossip_price_check{name="disk"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is low on disk space'
          description: >-
            Free space in GP_DATADIR is below 512 MiB or can't be measured. A full disk stops the node from
            co-signing.
          action: 'Free up space on {{ $labels.instance }}.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#disklow

  # Scrape the relay in a job whose name starts with gossip-price, so that NodeDown covers it too.
  - name: gossip-price-relay
    rules:
      - alert: RelayNotReady
        expr: |-
          gossip_price_relay_ready == 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Relay {{ $labels.instance }} is not ready'
          description: >-
            An on-chain price is missing or out of date, or the relay can't reach the chain or any node.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for the cause. If pushes are failing, check
            the relay's balance (`gossip_price_relay_balance`), GP_RELAYMAXFEE and GP_RELAYMAXSPEND.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaynotready

      # The relay has already waited for longer than the network may go without a price, so `for` needn't depend on
      # the round length.
      - alert: RelayNodesSilent
        expr: |-
          gossip_price_relay_nodes_silent == 1
        for: 1m
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Relay {{ $labels.instance }} has stopped receiving {{ $labels.pair }} prices'
          description: >-
            The relay's nodes have sent no price for longer than the contract's `maxAge`, and report no halt or
            quiet market. The on-chain price is frozen, although the relay may still be ready.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}`, and then run it on each node or mirror in
            GP_RELAYNODES. Fix or replace any that is stale or has left the roster. If all are healthy, restart the
            relay. A mirror can report a halt only if it copies from nodes, and a quiet market only if it also has
            `--heartbeat`.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaynodessilent

      # The relay stays ready during a pause, and the pair's round keeps advancing, so no other alert fires.
      - alert: RelayPairPaused
        expr: |-
          gossip_price_relay_paused == 1
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.pair }} is paused on chain (relay {{ $labels.instance }})'
          description: >-
            The guardian or the owner has paused the pair on chain, so consumers get no price.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` to list the paused pairs, and find out who
            paused them and why. Once a price is right, the owner sends the call from `gossip-price contract resume`.
            If the guardian's key was stolen, the owner must replace the guardian first.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaypairpaused

      # Allows twice the relay's heartbeat interval, so that one late push doesn't page anyone.
      - alert: RelayFeedOld
        expr: |-
          time() - topk by (job, network, instance, pair) (1, gossip_price_relay_round_seconds)
            > on (job, network, instance) group_left ()
            (2 * max by (job, network, instance) (gossip_price_relay_heartbeat_seconds) + 15 * 60)
          unless on (job, network, instance, pair) gossip_price_relay_halted == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The on-chain {{ $labels.pair }} price is stale or missing (relay {{ $labels.instance }})'
          description: >-
            An on-chain price is missing, or older than twice GP_RELAYHEARTBEAT plus 15 minutes. Consumers
            that check its age may reject it.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` to see whether pushes are failing. If they
            aren't, run it on a node: the network must sign this pair at least once per GP_RELAYHEARTBEAT.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relayfeedold

      # Ignores a zero balance, which is also the value before the first RPC response. RelayNotReady covers an
      # account that was never funded.
      - alert: RelayBalanceLow
        expr: |-
          (gossip_price_relay_balance > 0) < 3 * max_over_time(gossip_price_relay_spent[2d])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Relay {{ $labels.instance }} has a low balance: {{ $value }} in native tokens'
          description: >-
            The relay's balance covers less than three days at its recent peak spending.
          action: >-
            Fund the relay's account. Its address is in the `pays` field of the log of {{ $labels.instance }}.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaybalancelow

      - alert: RelayBudgetLow
        expr: |-
          gossip_price_relay_spent / gossip_price_relay_max_spend >= 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Relay {{ $labels.instance }} has spent {{ $value | humanizePercentage }} of its daily limit'
          description: >-
            The relay has spent at least half of GP_RELAYMAXSPEND today, so the rest may not cover a crash.
          action: >-
            Raise GP_RELAYMAXSPEND on {{ $labels.instance }}, check its balance, and restart it.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaybudgetlow

      # A crash can use up the limit long before anyone reads a warning. The trend ignores the zero that a relay
      # reports while it restarts.
      - alert: RelayBudgetRunningOut
        expr: |-
          gossip_price_relay_spent / gossip_price_relay_max_spend >= 0.5
          and predict_linear((gossip_price_relay_spent > 0)[10m:30s], 30 * 60) > gossip_price_relay_max_spend
        for: 1m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'Relay {{ $labels.instance }} is about to reach its daily limit'
          description: >-
            The relay has spent half of GP_RELAYMAXSPEND, and at its current pace the rest lasts less than 30
            minutes. It then pushes nothing until midnight UTC.
          action: >-
            Raise GP_RELAYMAXSPEND on {{ $labels.instance }}, check its balance, and restart it.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaybudgetrunningout

  # Scrape the mirror in a job whose name starts with gossip-price, so that NodeDown covers it too.
  - name: gossip-price-mirror
    rules:
      - alert: MirrorStalled
        expr: |-
          gossip_price_mirror_stalled == 1
        for: 5m
        keep_firing_for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Mirror {{ $labels.instance }} has stopped copying prices'
          description: >-
            A mirror's newest price is stale or missing, and its sources report no halt or quiet market. The mirror
            catches up by itself once the cause is fixed.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` to see whether the sources, the database or
            the roster is at fault. If only the `price` check warns, run it on each source, and fix or replace any
            that is stale. If the network uses GP_DEVIATIONTHRESHOLD, give every mirror its `--heartbeat`.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#mirrorstalled

  # Scrape the watcher in a job whose name starts with gossip-price, so that NodeDown covers it too.
  - name: gossip-price-watch
    rules:
      # The watcher has already waited for as long as a healthy price may lag.
      - alert: FeedFailing
        expr: |-
          gossip_price_watch_failing == 1
        for: 0s
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Consumers of {{ $labels.pair }} get a wrong or stale price, or none'
          description: >-
            A watcher finds a feed's price missing, paused, too old or too far from the market.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for the cause. If you operate the feed,
            check your relays, and pause a wrong price.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#feedfailing

      - alert: ChainStalled
        expr: |-
          gossip_price_watch_check{name="chain"} == 2
        for: 1m
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Watcher {{ $labels.instance }} sees no new blocks'
          description: >-
            The chain or a watcher's RPC provider has stalled.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}`, and compare its block with another
            provider's.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#chainstalled

      - alert: ContractChanged
        expr: |-
          gossip_price_watch_check{name="signers"} == 2 or gossip_price_watch_check{name="owner"} == 1
        for: 0s
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The contract fails the {{ $labels.name }} check of watcher {{ $labels.instance }}'
          description: >-
            A contract's signers differ from the roster, or it has a new owner or guardian.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for the addresses. Unless the operators
            confirm the change, stop relying on the contract.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#contractchanged

      - alert: WatcherBlind
        expr: |-
          max by (job, network, instance) (gossip_price_watch_check) == 3
          unless on (job, network, instance) gossip_price_watch_check{name="chain"} == 2
        for: 5m
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Watcher {{ $labels.instance }} cannot check the prices'
          description: >-
            A watcher's RPC provider or sources fail, so a wrong price would go unnoticed.
          action: >-
            Run `gossip-price status --url http://{{ $labels.instance }}` for the cause, and compare the feed with an
            exchange yourself.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#watcherblind

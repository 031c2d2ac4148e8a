# Alert rules, for Prometheus 2.42 or newer. docs/alerts.md is made from them; scripts/lint.sh tests them.
#
# Limits follow from the settings that each node has, so they fit rounds of 10 min and of 5 s.
# A network is a job, or the targets of a job that have the same label `network`.
# An alert that inhibits others in ../alertmanager/alertmanager.yml keeps firing until those have ended too.
groups:
  # What most scraped nodes of a network see. Each fires once for the network, and before its symptoms.
  - name: gossip-price-causes
    rules:
      # A node may fail only in its turn to write. So a recent failure is enough if prices are overdue on all.
      - alert: DatabaseDown
        expr: |-
          avg by (job, network) (gossip_price_check{name="store"} == bool 2) > 0.5
          or
          max by (job, network) (max_over_time(gossip_price_check{name="store"}[10m])) == 2
          and min by (job, network) (
            gossip_price_outbox_oldest_seconds - gossip_price_settle_seconds - gossip_price_flush_seconds
            unless on (job, network, instance) gossip_price_roster_grace == 1
          ) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The database takes no prices'
          description: >-
            The nodes can't reach the database, or it refuses their rows. Nothing is lost: signed prices wait
            on the nodes' disks, and the API has the latest one. Readers of the table get old prices.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'store'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` shows the error. Check that the database runs, has disk space, and
            takes the nodes' user, password and certificate. Don't restart the nodes: they write what waited
            when the database is back.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#databasedown

      # A start resets a node's last round. So a node that keeps restarting counts if it never gets a price.
      - alert: QuorumLost
        expr: |-
          avg by (job, network) (
            max by (job, network, instance) (
              gossip_price_check{name=~"peers|quorum_possible"} == bool 2
              or (
                changes(process_start_time_seconds{job=~"gossip-price.*"}[30m]) >= 3
                and on (job, network, instance)
                  max_over_time(gossip_price_steps_total{step="price_quorum"}[30m]) == 0
              ) ^ 0
              or (
                time() - max without (pair, step) (gossip_price_last_round_timestamp_seconds{step="verified"})
                  > bool on (job, network, instance)
                  (3 * gossip_price_round_seconds + gossip_price_clock_skew_seconds)
                unless on (job, network, instance) gossip_price_check{name="price"} == 2
              )
            )
            unless on (job, network, instance) gossip_price_roster_grace == 1
          ) > 0.5
        for: 45s
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Too few members sign: there are no new prices'
          description: >-
            Fewer members than the quorum are online, or no price was signed for two rounds, or for half an
            hour in which the nodes kept restarting. Rounds that end without a price stay empty. If you scrape
            only your own node, the fault may be that node's alone.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'peers|quorum_possible|quorum_reached'})" $labels.job
            $labels.network | query }}{{ .Labels.instance }}{{ end }}` names the missing members. Start them,
            or call their operators. If all are online, `why latest` in place of `status` shows who saw which
            price and who signed.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#quorumlost

      - alert: NoPrices
        expr: |-
          avg by (job, network) (
            gossip_price_check{name="price"} == bool 2
            unless on (job, network, instance) gossip_price_roster_grace == 1
            unless on (job, network, instance) gossip_price_check{name="peers"} == 2
          ) > 0.5 and min by (job, network) (
            time() - gossip_price_last_round_timestamp_seconds{step="fetched"}
              - on (job, network, instance) group_left () 1.5 * gossip_price_round_seconds
          ) > 0
        for: 45s
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The sources give the nodes no price'
          description: >-
            For half a round most nodes have had no price: the sources are silent or disagree. Nothing is
            signed. With GP_PRICERULE=first it is enough that the first source fails.
          action: >-
            `gossip-price why latest --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'price'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` shows what each source answered. If all fail, check DNS, proxy and
            firewall of the nodes.
            If the first one fails, put another first in GP_SOURCES and restart the nodes one by one.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noprices

      - alert: SourceDown
        expr: |-
          avg by (job, network, source) (gossip_price_source_silent) > 0.5
        for: 1m
        keep_firing_for: 3m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.source }} does not answer'
          description: >-
            All requests of most nodes to this exchange failed in the last round. Prices go on unless NoPrices
            fires, but fewer sources check them.
          action: >-
            `gossip-price why latest --url http://{{ range printf "topk(1,
            gossip_price_source_silent{job=%q,network=%q,source=%q})" $labels.job $labels.network
            $labels.source | query }}{{ .Labels.instance }}{{ end }}` shows the error. The nodes ask again
            within five minutes, or when the exchange allows it. If it lasts for days, replace the source in
            GP_SOURCES.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcedown

      # Its window outlasts an outage, so it looks back at the causes itself.
      - alert: RoundMissed
        expr: |-
          avg by (job, network, pair) (
            increase(gossip_price_rounds_missed_total[10m]) > bool 0
            unless on (job, network, instance) max_over_time(gossip_price_roster_grace[15m]) == 1
            unless on (job, network, instance, pair)
              max_over_time(ALERTS{alertname="NoQuorum", alertstate="firing"}[15m])
          ) > 0.5
          unless on (job, network)
            max_over_time(ALERTS{alertname=~"QuorumLost|NoPrices", alertstate="firing"}[15m])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'A round had no {{ $labels.pair }} price'
          description: >-
            In the last ten minutes a round ended without a signed price, and no other alert explains it. The
            round stays empty. A round that needs no price (GP_DEVIATIONTHRESHOLD) does not count.
          action: >-
            If prices come again, this can wait. `gossip-price why TIME --url http://{{ range printf "topk(1,
            gossip_price_rounds_missed_total{job=%q,network=%q})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` shows who saw which price in that round, and who signed.
            `gossip_price_rounds_missed_total` has the time.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#roundmissed

  # Processes that are gone, and targets that Prometheus has lost.
  - name: gossip-price-targets
    rules:
      # The label `member` ties it to MemberSilent. A member that has left may be down for an hour.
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
          summary: '{{ $labels.instance }} does not answer'
          description: >-
            Prometheus gets no metrics of a node, a bootstrap node or a relay: it is stopped, hangs, or can't
            be reached. Prices go on while a quorum is left. Without a bootstrap node the running nodes go on,
            but a new one may not find them.
            If none is to join, that can wait for the morning.
          action: >-
            `curl http://{{ $labels.instance }}/metrics` shows whether it answers you.
            If not, read the last errors in its log (`journalctl -u gossip-price -n 50`,
            `docker-compose logs`, `kubectl logs`), and start it. `gossip-price status` on another node says
            how many members are left. Take a former member off the targets.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#nodedown

      - alert: NodeRestarting
        expr: |-
          changes(process_start_time_seconds{job=~"gossip-price.*"}[1h]) >= 4
          and changes(process_start_time_seconds{job=~"gossip-price.*"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps restarting'
          description: >-
            The process started four times or more in an hour. It crashes, runs out of memory, or a probe ends
            it.
          action: >-
            Read the last lines of its log before a start. If they name no error, look for the memory limit
            (`dmesg`) and for a liveness probe that asks /readyz instead of /healthz. `curl -s http://{{
            $labels.instance }}/metrics | grep ^process_` shows its memory.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noderestarting

      # It counts, because a node may come back at another address. A member that has left is not lost.
      # A count must last for seven minutes, because after a restart Prometheus keeps old addresses for five.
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
          summary: 'Job {{ $labels.job }} has fewer targets than the {{ $value }} that it had'
          description: >-
            Prometheus scrapes fewer targets than in the last hour. No other alert warns of a node that is not
            scraped. This alert ends after an hour, also if the target stays away.
          action: >-
            Compare the page /targets of Prometheus with your nodes, and check prometheus.yml or the service
            discovery. If you removed the target on purpose, do nothing.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#targetslost

      - alert: NoTargets
        expr: |-
          absent(up{job=~"gossip-price.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus scrapes no node'
          description: 'No job whose name begins with gossip-price has a target. No other alert can fire.'
          action: >-
            Look at the page /targets of Prometheus. Check the job names and targets in prometheus.yml, or the
            service discovery.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#notargets

  # What single nodes see.
  - name: gossip-price
    rules:
      - alert: NodeNotReady
        expr: |-
          gossip_price_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: 'As this node sees it, prices do not reach their quorum, or are not stored.'
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` names the reasons and what to do.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#nodenotready

      - alert: CheckFailing
        expr: |-
          gossip_price_check == 2
        for: 5m
        keep_firing_for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Check {{ $labels.name }} of {{ $labels.instance }} fails'
          description: >-
            A check of the node on itself fails: prices do not reach their quorum, or are not stored. The
            other nodes may be well.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` says what it found and what to do.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#checkfailing

      - alert: NoOwnPrice
        expr: |-
          time() - gossip_price_last_round_timestamp_seconds{step="fetched"}
            > on (job, network, instance) group_left ()
            3 * gossip_price_round_seconds
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has fetched no {{ $labels.pair }} price for {{ $value | humanizeDuration }}
          description: >-
            For two rounds or more this node has no price: its sources gave none, or disagree. A node without
            one proposes and signs nothing.
          action: >-
            `gossip-price why latest --url http://{{ $labels.instance }}` shows what each source answered. If
            no exchange has the pair any more, take it off GP_PAIRS on all nodes.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noownprice

      - alert: NoQuorum
        expr: |-
          time() - gossip_price_last_round_timestamp_seconds{step="verified"}
            > on (job, network, instance) group_left ()
            (3 * gossip_price_round_seconds + gossip_price_clock_skew_seconds)
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        keep_firing_for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} has no signed {{ $labels.pair }} price for {{ $value | humanizeDuration }}
          description: >-
            For two rounds or more no price of a pair had the signatures of a quorum on this node. On one node
            alone: it is cut off. On all: too few members sign this pair.
          action: >-
            `gossip-price why latest --url http://{{ $labels.instance }}` shows who saw which price and who
            signed. For one node, check its connection to the others. For one pair, check whether the sources
            have it and agree.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#noquorum

      - alert: PricesNotStored
        expr: |-
          time() - gossip_price_last_round_timestamp_seconds{step="stored"}
            > on (job, network, instance) group_left ()
            (3 * gossip_price_round_seconds + gossip_price_settle_seconds + 10 * gossip_price_flush_seconds)
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} knows of no stored {{ $labels.pair }} price for {{ $value |
            humanizeDuration }}
          description: >-
            No row of the last rounds is known to be in the price store. Signed prices wait on the disks of
            the nodes; nothing is lost.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` has the error, in the check `store` or
            `backlog`. Check that this node reaches the database, and that user and password are right.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#pricesnotstored

      - alert: BacklogOld
        expr: |-
          gossip_price_check{name="backlog"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has prices that are not stored in time'
          description: >-
            A signed price is due for longer than writing in turns explains, and is not known to be in the
            price store. It is not lost.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` says how many prices wait and for how
            long, and whether the database refuses some. Check whether the database is slow, and whether all
            nodes use the same one.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#backlogold

      - alert: FalseRows
        expr: |-
          gossip_price_false_rows > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} found {{ $value }} false rows in the price store'
          description: >-
            The id, the proof or a signature of a row is wrong, or it has too few signatures: it was written
            or changed by hand. False rows never count, but readers that do not verify may take them.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` names their ids. Find out who can write
            to the table, then delete the rows that it calls false.
            Keep those that it cannot read: they may be true.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#falserows

      - alert: UnreadableRows
        expr: |-
          gossip_price_check{name="rows"} >= 1
          unless on (job, network, instance) gossip_price_false_rows > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} found rows in the price store that it can''t read'
          description: >-
            They may be true or false. Nodes leave them out, but readers that do not verify may take them. A
            price with the id of such a row waits.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` names their ids. Compare them with other
            rows in SQL, and correct the value or the type of its column.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#unreadablerows

      # Its window outlasts an outage, so it looks back at the causes itself.
      - alert: SourceFailing
        expr: |-
          sum by (job, network, instance, source) (increase(gossip_price_source_errors_total[1h]))
            > on (job, network, instance) group_left () increase(gossip_price_fetch_seconds_count[1h])
          unless on (job, network, source)
            max_over_time(ALERTS{alertname=~"SourceDown|SourceWrong", alertstate="firing"}[1h])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value | humanize }} requests of {{ $labels.instance }} to {{ $labels.source }} failed in an
            hour
          description: 'More requests to a source failed than fetches succeeded, though it answers at times.'
          action: >-
            `curl -s http://{{ $labels.instance }}/metrics | grep source_errors` has the cause. `status` is
            the source itself, or its limit for this address. `timeout` and `unreachable` are the network, a
            proxy or DNS. `malformed` is often a proxy.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcefailing

      # The label `source` keeps SourceDown of one source from hiding another source.
      # A source that answers again gets ten minutes, because the check only changes with the next round.
      - alert: SourceWrong
        expr: |-
          (
            (gossip_price_check{name="sources"} >= 1)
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
            A price source of {{ $labels.instance }} is silent, stands still, or is away from the others
          description: >-
            For three rounds or more a source gave no price, or one that is further than GP_MAXDEVIATION from
            most others. Or its price has not moved for an hour and six rounds. If more fail, the node has no
            price, or a wrong one.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` names the source and the pair. If that
            lasts, replace the source in GP_SOURCES.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#sourcewrong

      - alert: ClockOff
        expr: |-
          abs(gossip_price_clock_offset_seconds)
            > on (job, network, instance) 0.5 * gossip_price_clock_skew_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off'
          description: >-
            The clock is further than half of GP_CLOCKSKEW from the median of the others. Beyond all of it,
            the others ignore the prices that this node observes.
          action: >-
            Set up NTP on the machine of {{ $labels.instance }}: `timedatectl`, `chronyc tracking`. The node
            needs no restart.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#clockoff

      - alert: FewPeers
        expr: |-
          gossip_price_peers
            < on (job, network, instance) 2 * clamp_max(gossip_price_roster_members - 1, 192) / 3
          unless on (job, network, instance) gossip_price_roster_grace == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} peers'
          description: 'The node is connected with less than two thirds of the other members.'
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` shows who is connected. Check the
            firewall, GP_EXTERNALADDR and the bootstrap nodes. On many nodes at once, the network may have
            split in two.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#fewpeers

      - alert: MemberSilent
        expr: |-
          avg by (job, network, member) (
            gossip_price_member_silent unless on (job, network, instance) gossip_price_roster_grace == 1
          ) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Most nodes do not hear of {{ $labels.member }}'
          description: >-
            No heartbeat of the member comes: it is stopped, cut off or speaks another protocol, and can't
            sign. When only a quorum is left, the next failure stops the prices. Of rosters over 64 the label
            is `all`, and the value how many.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_member_silent{job=%q,network=%q,member=%q})" $labels.job $labels.network
            $labels.member | query }}{{ .Labels.instance }}{{ end }}` says how many members are left, and
            whether this one speaks another protocol. Tell its operator.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#membersilent

      # `for` outlasts the window, so a single burst calls nobody.
      - alert: MessagesDropped
        expr: |-
          sum without (cause) (increase(gossip_price_messages_total{cause=~"queue_full|throttled"}[5m]))
            + on (job, network, instance) increase(gossip_price_messages_unsent_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lost {{ $value | humanize }} messages in five minutes'
          description: >-
            Queues are full: this node, or a peer that it sends to, is overloaded. The next attempt of a round
            makes good what was lost.
          action: >-
            `curl -s http://{{ $labels.instance }}/metrics | grep messages_` shows whose queue it is: `unsent`
            is a peer's. Give that node more processor time, or take fewer pairs or longer rounds. With
            PeerCut it may be flooded.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#messagesdropped

      - alert: PeerCut
        expr: |-
          increase(gossip_price_peers_cut_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} banned a peer'
          description: >-
            A peer flooded or sent what no honest node sends. It is let in again after ten minutes.
          action: >-
            The log of {{ $labels.instance }} names the peer and why. A member may have another version or
            setting, or a broken network, or is not honest (docs/security.md).
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#peercut

      - alert: Disagrees
        expr: |-
          increase(gossip_price_disagreements_total[1h])
            > on (job, network, instance) 0.5 * 3600 / gossip_price_round_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} disagrees with the signed prices: {{ $value | humanize }} times in an hour
          description: >-
            The prices that this node sees are further than GP_MAXDEVIATION from the signed ones, in half of
            the rounds or more.
          action: >-
            `gossip-price why latest --url http://{{ $labels.instance }}` shows what each node saw. Does this
            one ask other sources (GP_SOURCES), or through a proxy that caches?
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#disagrees

      - alert: LinkPoor
        expr: |-
          max by (job, network, kind) (gossip_price_findings{kind=~"receives|not_connected"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Members do not hear each other well ({{ $labels.kind }})'
          description: >-
            Prices of a member reach others but not all, or two members are not connected. Prices go on.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{job=%q,network=%q,kind=%q})" $labels.job $labels.network $labels.kind |
            query }}{{ .Labels.instance }}{{ end }}` names the two. Check firewall, NAT and GP_EXTERNALADDR
            between them.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#linkpoor

      - alert: SettingsDiffer
        expr: |-
          max by (job, network, kind) (gossip_price_findings{kind=~"settings|store"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Members do not agree ({{ $labels.kind }})'
          description: >-
            A setting that must be the same on all nodes is not, or a member writes to another price store
            than most.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{job=%q,network=%q,kind=%q})" $labels.job $labels.network $labels.kind |
            query }}{{ .Labels.instance }}{{ end }}` says which and whose. Correct the setting and restart
            that node.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#settingsdiffer

      - alert: RosterDiffers
        expr: |-
          max by (job, network) (gossip_price_check{name="roster"}) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A node lacks the newest roster'
          description: >-
            A node does not know of a change of members or quorum, or its roster file is broken. From the
            change on it writes no rows.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_check{job=%q,network=%q,name=~'roster'})" $labels.job $labels.network | query }}{{
            .Labels.instance }}{{ end }}` names the node. Copy the roster to it. It needs no restart.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#rosterdiffers

      - alert: VersionSkew
        expr: |-
          count by (network) (count by (network, version) (gossip_price_build_info)) > 1
          or max by (network) (gossip_price_findings{kind=~"version|protocol"}) > 0
        for: 6h
        labels: {severity: info}
        annotations:
          summary: 'The nodes run different versions'
          description: >-
            An upgrade was not finished. Versions mix, but what only the newer one does is missing elsewhere.
          action: >-
            `gossip-price status --url http://{{ range printf "topk(1,
            gossip_price_findings{network=%q,kind=~'version|protocol'})" $labels.network | query }}{{
            .Labels.instance }}{{ end }}` says who runs what. Upgrade the rest.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#versionskew

      - alert: DiskLow
        expr: |-
          gossip_price_check{name="disk"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} runs out of disk'
          description: >-
            The data folder has little room left. A node that can't keep certificates co-signs nothing.
          action: >-
            `gossip-price status --url http://{{ $labels.instance }}` says how much is left. Make room or a
            larger volume; the node goes on by itself.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#disklow

  # The relay. Scrape it in a job whose name begins with gossip-price, so that NodeDown covers it.
  - name: gossip-price-relay
    rules:
      - alert: RelayNotReady
        expr: |-
          gossip_price_relay_ready == 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The contract of the relay {{ $labels.instance }} may be behind'
          description: >-
            The contract lacks a price, or has one that is older or further off than the relay's settings
            promise. Or the relay can't tell, because no node sends it prices or the chain does not answer.
          action: >-
            `curl -s http://{{ $labels.instance }}/readyz` names the pair and the reason, and the address to
            pay if coins are missing. The log has it in the last line "not pushed" or "no prices from a node".
            Check the key's balance, GP_RELAYMAXFEE, GP_RELAYMAXSPEND, GP_RELAYRPC and GP_RELAYNODES.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaynotready

      # Twice, because with GP_DEVIATIONTHRESHOLD the network has a pause of its own.
      - alert: RelayFeedOld
        expr: |-
          time() - gossip_price_relay_round_seconds
            > on (job, network, instance) group_left () (2 * gossip_price_relay_heartbeat_seconds + 15 * 60)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The contract of {{ $labels.instance }} has an old {{ $labels.pair }} price, or none'
          description: >-
            The contract's price is older than twice GP_RELAYHEARTBEAT and 15 minutes. Contracts that check
            its age may refuse it. The network may have signed no newer price.
          action: >-
            `curl -s http://{{ $labels.instance }}/metrics | grep relay_` shows the round that the contract
            has. If the nodes have a newer price, read the relay's log. If not, check the network, and that it
            prices this pair at least once a GP_RELAYHEARTBEAT.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relayfeedold

      # The balance reads 0 until the chain has answered. RelayNotReady covers a key that never had coins.
      - alert: RelayBalanceLow
        expr: |-
          (gossip_price_relay_balance > 0) < 3 * max_over_time(gossip_price_relay_spent[2d])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The relay {{ $labels.instance }} has {{ $value }} coins left'
          description: >-
            The balance of the relay's key is less than three times what it spent on a recent day. When it is
            gone, nothing is pushed.
          action: >-
            `curl -s http://{{ $labels.instance }}/metrics | grep relay_` shows the balance and today's
            spending. Send coins to the address in the relay's log.
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/alerts.md#relaybalancelow

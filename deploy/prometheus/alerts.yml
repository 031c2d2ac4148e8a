# Alert rules (the table of docs/checks.md is made from them). Limits follow from the settings that each node has,
# so they fit rounds of 10 min and of 5 s. deploy/prometheus/alerts_test.yml tests every one; scripts/lint.sh runs it.
groups:
  - name: gossip-price
    rules:
      - alert: NodeDown
        expr: >-
          up{job=~"gossip-price.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'Prometheus gets no metrics of the node: it is stopped, hangs, or can''t be reached.'
          action: 'Look at its log and whether it runs (`gossip-price status`); a node that stopped by itself says why in its last lines at Error.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: NodeNotReady
        expr: >-
          gossip_price_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: 'As this node sees it, prices do not reach their quorum, or are not stored.'
          action: '`gossip-price status --url http://HOST:9000` names the reasons and what to do.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: NoOwnPrice
        expr: >-
          time() - gossip_price_last_round_timestamp_seconds{step="fetched"} > on (job, instance) group_left () 3 *
          gossip_price_round_seconds
          unless on (job, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has fetched no {{ $labels.pair }} price for {{ $value | humanizeDuration }}'
          description: 'For two rounds or more this node has no price: its sources gave none, or disagree. A node without one proposes and signs nothing.'
          action: '`gossip-price why latest --url http://HOST:9000` shows what each source answered. If no exchange has the pair any more, take it off GP_PAIRS on all nodes.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: NoQuorum
        expr: >-
          time() - gossip_price_last_round_timestamp_seconds{step="verified"} > on (job, instance) group_left () (3 *
          gossip_price_round_seconds + gossip_price_clock_skew_seconds)
          unless on (job, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no signed {{ $labels.pair }} price for {{ $value | humanizeDuration }}'
          description: 'For two rounds or more no price had the signatures of a quorum on this node. On one node alone: it is cut off. On all: too few members sign.'
          action: '`gossip-price why latest --url http://HOST:9000` shows who saw which price and who signed. See MemberSilent, NoOwnPrice and Disagrees.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: PricesNotStored
        expr: >-
          time() - gossip_price_last_round_timestamp_seconds{step="stored"} > on (job, instance) group_left () (3 *
          gossip_price_round_seconds + gossip_price_settle_seconds + 10 * gossip_price_flush_seconds)
          unless on (job, instance) gossip_price_roster_grace == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} knows of no stored {{ $labels.pair }} price for {{ $value | humanizeDuration }}'
          description: 'No row of the last rounds is known to be in the price store. Signed prices wait on the disks of the nodes; nothing is lost.'
          action: 'If NoQuorum fires too, begin there. Else look at the database: reachable, role and password right, disk full? The check `store` has the error.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: BacklogOld
        expr: >-
          gossip_price_check{name="backlog"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has prices that are not stored in time'
          description: 'A signed price is due for longer than writing in turns explains, and is not known to be in the price store.'
          action: 'As PricesNotStored. `gossip-price status --url http://HOST:9000` says how many prices wait and for how long, and whether the database refuses some.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: FalseRows
        expr: >-
          gossip_price_false_rows > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} found {{ $value }} false rows in the price store'
          description: 'The id, the proof or a signature of a row is wrong, or it has too few signatures: it was written or changed by hand. False rows never count, but readers that do not verify may take them.'
          action: '`gossip-price status --url http://HOST:9000` names their ids. Find out who can write to the table, then delete the rows.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: SourceFailing
        expr: >-
          sum by (job, instance, source) (increase(gossip_price_source_errors_total[1h])) > on (job, instance) group_left ()
          increase(gossip_price_fetch_seconds_count[1h])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize }} requests of {{ $labels.instance }} to {{ $labels.source }} failed in an hour'
          description: 'More requests failed than fetches succeeded.'
          action: '`gossip_price_source_errors_total` has the cause: status is the source itself, or its limit for this address; timeout and unreachable the network, a proxy or DNS; malformed what stands between.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: SourceWrong
        expr: >-
          gossip_price_check{name="sources"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A price source of {{ $labels.instance }} is silent, or away from the others'
          description: 'For three rounds or more a source gave no price, or one that is further than GP_MAXDEVIATION from most others. If more fail, the node has no price, or a wrong one.'
          action: '`gossip-price status --url http://HOST:9000` names the source and the pair. docs/settings.md says what to do when an exchange closes a pair.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: ClockOff
        expr: >-
          abs(gossip_price_clock_offset_seconds) > on (job, instance) 0.5 * gossip_price_clock_skew_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off'
          description: 'The clock is further than half of GP_CLOCKSKEW from the median of the others. Beyond all of it, the others ignore the prices that this node observes.'
          action: 'Set up NTP on that machine: `timedatectl`, `chronyc tracking`.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: FewPeers
        expr: >-
          gossip_price_peers < on (job, instance) 0.67 * clamp_max(gossip_price_roster_members - 1, 192)
          unless on (job, instance) gossip_price_roster_grace == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} peers'
          description: 'The node is connected with less than two thirds of the other members.'
          action: 'Firewall, GP_EXTERNALADDR, bootstrap nodes; on many nodes at once: MemberSilent, or a network that fell in halves.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: MemberSilent
        expr: >-
          avg by (job, member) (gossip_price_member_silent unless on (job, instance) gossip_price_roster_grace == 1) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Most nodes do not hear of {{ $labels.member }}'
          description: 'No heartbeat of the member comes: it is stopped, cut off or speaks another protocol, and can''t sign. Of rosters over 64 the label is `all`, and the value how many.'
          action: '`gossip-price status --url http://HOST:9000` says whether it speaks another protocol. Ask its operator. When only a quorum is left, the next failure stops the prices.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: MessagesDropped
        expr: >-
          sum by (job, instance) (increase(gossip_price_messages_total{cause=~"queue_full|throttled"}[10m])) + on (job, instance)
          increase(gossip_price_messages_unsent_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lost {{ $value | humanize }} messages in ten minutes'
          description: 'Queues are full: this node, or a peer that it sends to, is overloaded. The next attempt of a round makes good what was lost.'
          action: 'More processor time for the node; fewer pairs or longer rounds; is it flooded (PeerCut)?'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: PeerCut
        expr: >-
          increase(gossip_price_peers_cut_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} banned a peer'
          description: 'A peer flooded or sent what no honest node sends. It is let in again after ten minutes.'
          action: 'The log names the peer and why. If it is a member: another version or setting, a broken network, or not honest (docs/security.md).'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: Disagrees
        expr: >-
          increase(gossip_price_disagreements_total[1h]) > on (job, instance) 0.5 * 3600 / gossip_price_round_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} disagrees with the signed prices: {{ $value | humanize }} times in an hour'
          description: 'The prices that this node sees are further than GP_MAXDEVIATION from the signed ones, in half of the rounds or more.'
          action: '`gossip-price why latest` shows what each node saw. Does this one ask other sources (GP_SOURCES), or through a proxy that caches?'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: LinkPoor
        expr: >-
          max by (job, kind) (gossip_price_findings{kind=~"receives|not_connected"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Members do not hear each other well ({{ $labels.kind }})'
          description: 'Prices of a member reach others but not all, or two members are not connected.'
          action: '`gossip-price status --url http://HOST:9000` names the two; look at the network between them.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: SettingsDiffer
        expr: >-
          max by (job, kind) (gossip_price_findings{kind=~"settings|store"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Members do not agree ({{ $labels.kind }})'
          description: 'A setting that must be the same on all nodes is not, or a member writes to another price store than most.'
          action: '`gossip-price status --url http://HOST:9000` says which and whose.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: RosterDiffers
        expr: >-
          max by (job) (gossip_price_check{name="roster"}) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A node lacks the newest roster'
          description: 'A node does not know of a change of members or quorum, or its roster file is broken.'
          action: '`gossip-price status --url http://HOST:9000` names the node; `gossip_price_check{name="roster"}` shows where to ask. Copy the roster to it.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: VersionSkew
        expr: >-
          count(count by (version) (gossip_price_build_info)) > 1 or max(gossip_price_findings{kind=~"version|protocol"}) > 0
        for: 6h
        labels: {severity: info}
        annotations:
          summary: 'The nodes run different versions'
          description: 'An upgrade was not finished. Versions mix, but what only the newer one does is missing elsewhere.'
          action: 'Upgrade the rest; `gossip-price status --url http://HOST:9000` says who runs what.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: CheckFailing
        expr: >-
          gossip_price_check == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Check {{ $labels.name }} of {{ $labels.instance }} fails'
          description: 'A check of the node on itself fails: prices do not reach their quorum, or are not stored.'
          action: '`gossip-price status --url http://HOST:9000` says what it found and what to do.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

      - alert: DiskLow
        expr: >-
          gossip_price_check{name="disk"} >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} runs out of disk'
          description: 'The data folder has little room left. A node that can''t keep certificates co-signs nothing.'
          action: 'Make room or a larger volume; the node goes on by itself.'
          runbook_url: https://github.com/gossip-price/gossip-price/blob/main/docs/checks.md#alerts

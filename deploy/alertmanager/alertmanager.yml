# Groups and inhibits the alerts in ../prometheus/alerts.yml, so that one outage sends one notification. See
# docs/alerts.md. scripts/lint.sh tests the routes, and scripts/outages.sh tests the notifications.

# No alerts are sent until you configure these receivers: night for critical alerts, day for warnings. With
# send_resolved: true, you are also notified when an alert clears.
receivers:
  - name: night
    # webhook_configs: [{url: "https://pager.example/night", send_resolved: false}]
  - name: day
    # webhook_configs: [{url: "https://pager.example/day", send_resolved: false}]
  - name: nobody

route:
  receiver: day
  group_by: [job, network, alertname, name] # one notification covers all nodes and sources
  group_wait: 30s # two scrape intervals, so that a root cause arrives in time to inhibit its symptoms
  group_interval: 2m
  repeat_interval: 24h
  routes:
    - matchers: [severity = critical]
      receiver: night
      repeat_interval: 4h
    - matchers: [severity = info]
      receiver: nobody

# A root cause inhibits only the alerts that it explains, and only within its network. Inhibiting NodeNotReady
# can't hide an unrelated problem, because CheckFailing fires separately for each failing check.
inhibit_rules:
  - source_matchers: [alertname = DatabaseDown]
    target_matchers: [alertname =~ "PricesNotStored|BacklogOld|NodeNotReady"]
    equal: [job, network]
  - source_matchers: [alertname = DatabaseDown]
    target_matchers: [alertname = CheckFailing, name =~ "store|backlog"]
    equal: [job, network]

  - source_matchers: [alertname = QuorumLost]
    target_matchers: [alertname =~ "NoQuorum|PricesNotStored|NodeNotReady|FewPeers|SafetyMarginLow"]
    equal: [job, network]
  - source_matchers: [alertname = QuorumLost]
    target_matchers: [alertname = CheckFailing, name =~ "peers|quorum_possible|quorum_reached"]
    equal: [job, network]

  - source_matchers: [alertname = NoPrices]
    target_matchers: [alertname =~ "NoOwnPrice|NoQuorum|PricesNotStored|NodeNotReady|SourceDown|SourceWrong|SafetyMarginLow"]
    equal: [job, network]
  - source_matchers: [alertname = NoPrices]
    target_matchers: [alertname = CheckFailing, name =~ "price|quorum_reached"]
    equal: [job, network]
  - source_matchers: [alertname = SourceDown]
    target_matchers: [alertname = SourceWrong]
    equal: [job, network, source]

  # DuplicateKey doesn't identify the member, so it inhibits neither MemberSilent nor any critical alert.
  - source_matchers: [alertname = DuplicateKey]
    target_matchers: [alertname =~ "SafetyMarginLow|LinkPoor|FewPeers"]
    equal: [job, network]
  - source_matchers: [alertname = SafetyMarginLow]
    target_matchers: [alertname = Disagrees]
    equal: [job, network]
  - source_matchers: [alertname = BacklogOld]
    target_matchers: [alertname = SettingsDiffer, kind = store]
    equal: [job, network]

  - source_matchers: [alertname = NodeDown]
    target_matchers: [alertname = MemberSilent]
    equal: [job, network, member]
  - source_matchers: [alertname = MemberSilent] # LinkPoor still reports members that can't connect
    target_matchers: [alertname = FewPeers]
    equal: [job, network]

  # Problems on a single node.
  - source_matchers: [alertname =~ "CheckFailing|NoQuorum"]
    target_matchers: [alertname = NodeNotReady]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name =~ "store|backlog|outbox"]
    target_matchers: [alertname =~ "PricesNotStored|BacklogOld"]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name = store]
    target_matchers: [alertname = CheckFailing, name = backlog]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name =~ "peers|quorum_possible|journal"]
    target_matchers: [alertname =~ "NoQuorum|PricesNotStored|FewPeers"]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name =~ "peers|quorum_possible|price|clock|journal"]
    target_matchers: [alertname = CheckFailing, name = quorum_reached]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name = peers]
    target_matchers: [alertname = CheckFailing, name = quorum_possible]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name = price]
    target_matchers: [alertname = NoOwnPrice]
    equal: [job, network, instance]
  - source_matchers: [alertname = CheckFailing, name = clock]
    target_matchers: [alertname = ClockOff]
    equal: [job, network, instance]
  - source_matchers: [alertname = NoQuorum]
    target_matchers: [alertname = PricesNotStored]
    equal: [job, network, instance, pair]

  - source_matchers: [alertname = RelayNotReady]
    target_matchers: [alertname =~ "RelayFeedOld|RelayNodesSilent"]
    equal: [job, network, instance]
  - source_matchers: [alertname = RelayBudgetRunningOut]
    target_matchers: [alertname = RelayBudgetLow]
    equal: [job, network, instance]
  # Relays and mirrors are scraped in separate jobs, so only the network label links them to their nodes.
  - source_matchers: [alertname =~ "QuorumLost|NoPrices", network != ""]
    target_matchers: [alertname =~ "RelayFeedOld|RelayNodesSilent|MirrorStalled"]
    equal: [network]

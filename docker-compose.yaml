# Runs a complete network on one machine: PostgreSQL, a bootstrap node and four gossip nodes.
# See docs/guides/compose.md.
#
# The setup service generates the keys, the passwords and the roster, and stores them in volumes. Each container
# mounts only the secrets that it needs. A key or password in .env takes the place of the generated one.

# These settings are passed to every node from your shell or from .env. An empty value is treated as unset.
# Per-node settings (key, data directory, addresses and database) are not passed through; .env.example lists them.
x-settings: &settings
  GP_NETWORK: ${GP_NETWORK:-}
  GP_NETWORKKEY: ${GP_NETWORKKEY:-}
  GP_SIGNERS: ${GP_SIGNERS:-/cluster/roster.txt}
  GP_MINIMUMSIGNERCOUNT: ${GP_MINIMUMSIGNERCOUNT:-}
  GP_ROSTERFILE: ${GP_ROSTERFILE:-}
  GP_ALLOWEDPEERS: ${GP_ALLOWEDPEERS:-}
  GP_PAIRS: ${GP_PAIRS:-}
  GP_SOURCES: ${GP_SOURCES:-}
  GP_PRICERULE: ${GP_PRICERULE:-}
  GP_MEDIANTOLERANCE: ${GP_MEDIANTOLERANCE:-}
  GP_MINIMUMSOURCES: ${GP_MINIMUMSOURCES:-}
  GP_FEEDS: ${GP_FEEDS:-}
  GP_SHAREDFEEDS: ${GP_SHAREDFEEDS:-}
  GP_PRICEURL: ${GP_PRICEURL:-}
  GP_FETCHPRICEINTERVAL: ${GP_FETCHPRICEINTERVAL:-}
  GP_MAXDEVIATION: ${GP_MAXDEVIATION:-}
  GP_QUORUMTOLERANCE: ${GP_QUORUMTOLERANCE:-}
  GP_DEVIATIONTHRESHOLD: ${GP_DEVIATIONTHRESHOLD:-}
  GP_HEARTBEAT: ${GP_HEARTBEAT:-}
  GP_SETTLEPERIOD: ${GP_SETTLEPERIOD:-}
  GP_FLUSHINTERVAL: ${GP_FLUSHINTERVAL:-}
  GP_CLOCKSKEW: ${GP_CLOCKSKEW:-}
  GP_ARCHIVE: ${GP_ARCHIVE:-}
  GP_APIORIGINS: ${GP_APIORIGINS:-}
  GP_LOGLEVEL: ${GP_LOGLEVEL:-}
  GP_LOGFORMAT: ${GP_LOGFORMAT:-}
  GP_APIADDR: 0.0.0.0:9000
  HTTPS_PROXY: ${HTTPS_PROXY:-}
  PLAINTEXT_HOSTS: ${PLAINTEXT_HOSTS:-}

# The nodes share a database role that can only read and insert prices. The migrate service creates it.
# The passfile applies if the URL has no password.
x-node-database-url: &node-database-url postgres://gossip_price_node:${NODE_DB_PASSWORD:-}@db:5432/gossip_price?sslmode=disable&passfile=/passwords/node/pgpass

x-node-settings: &node-settings
  <<: *settings
  GP_BOOTSTRAPADDR: ${GP_BOOTSTRAPADDR:-} # default: /cluster/bootstrap.txt has the address
  GP_DATABASEURL: *node-database-url

# No pull_policy: with "never", `up --no-deps node1` would not pull a remote GOSSIP_PRICE_IMAGE.
x-app: &app
  image: ${GOSSIP_PRICE_IMAGE:-gossip-price:local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: ${NODE_MEMORY:-512m}
  # One check costs about as much CPU as an idle node uses in a minute.
  healthcheck: {test: [CMD, /gossip-price, healthcheck], interval: 60s, timeout: 10s, retries: 2}
  logging: &logging
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-node: &node
  <<: *app
  command: [compose, node]
  restart: unless-stopped
  stop_grace_period: 10s
  depends_on:
    migrate: {condition: service_completed_successfully}
    bootstrap: {condition: service_started}

services:
  db:
    image: &postgres ${POSTGRES_IMAGE:-postgres:17.11@sha256:2d2b8998d31037bf721cfdf764d76ba74171b4fab3431b7f72c27c56ddbdf9e3}
    entrypoint: # the pattern matches the script of the official image, and that of scripts/offline-images.sh
      - sh
      - -ec
      - |
        POSTGRES_PASSWORD=$${POSTGRES_PASSWORD:-$$(cat /passwords/owner/password)}
        exec /usr/local/bin/*-entrypoint.sh "$$@"
      - sh
    command: [-c, port=5432] # the official script starts the server only if it gets an argument
    restart: unless-stopped
    stop_signal: SIGINT # fast shutdown: don't wait for clients to disconnect
    user: postgres # owns the data directory, so it needs no capabilities
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/var/run/postgresql:mode=3777", /tmp]
    mem_limit: ${DB_MEMORY:-1g}
    environment:
      PGDATA: /var/lib/postgresql/data # the default differs between image versions
      PGDATABASE: gossip_price # the database that psql opens
      PSQL_HISTORY: /tmp/psql_history # the home directory is read-only
      POSTGRES_DB: gossip_price
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-} # used in a URL, so letters and digits only
    ports: ["127.0.0.1:${DB_PORT:-15432}:5432"]
    volumes: ["db:/var/lib/postgresql/data", "owner-password:/passwords/owner:ro"]
    logging: *logging
    healthcheck: # uses TCP, because the temporary server that runs during initialization has only a Unix socket
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "postgres", "-d", "gossip_price"]
      interval: 2s
      timeout: 3s
      retries: 30
    depends_on:
      setup: {condition: service_completed_successfully}

  db-volume: # a new volume belongs to root, unless the image has a directory in its place
    <<: *app
    healthcheck: {disable: true}
    image: *postgres
    entrypoint: [sh, -c, "chown postgres:postgres /var/lib/postgresql/data && chown 10001:10001 /volumes/*"]
    cap_add: [CHOWN]
    network_mode: none
    volumes:
      - db:/var/lib/postgresql/data
      - cluster:/volumes/cluster
      - owner-password:/volumes/owner-password
      - node-password:/volumes/node-password
      - grafana-password:/volumes/grafana-password
      - bootstrap:/volumes/bootstrap
      - node1:/volumes/node1
      - node2:/volumes/node2
      - node3:/volumes/node3
      - node4:/volumes/node4

  setup:
    <<: *app
    healthcheck: {disable: true}
    network_mode: none
    environment:
      GP_NETWORK: ${GP_NETWORK:-}
      GP_SIGNERS: ${GP_SIGNERS:-}
      GP_ROSTERFILE: ${GP_ROSTERFILE:-}
      GP_MINIMUMSIGNERCOUNT: ${GP_MINIMUMSIGNERCOUNT:-}
      GP_BOOTSTRAPADDR: ${GP_BOOTSTRAPADDR:-}
      EXTRA_SIGNERS: ${EXTRA_SIGNERS:-}
      BOOTSTRAP_PRIVATEKEY: ${BOOTSTRAP_PRIVATEKEY:-}
      NODE1_PRIVATEKEY: ${NODE1_PRIVATEKEY:-}
      NODE2_PRIVATEKEY: ${NODE2_PRIVATEKEY:-}
      NODE3_PRIVATEKEY: ${NODE3_PRIVATEKEY:-}
      NODE4_PRIVATEKEY: ${NODE4_PRIVATEKEY:-}
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
      NODE_DB_PASSWORD: ${NODE_DB_PASSWORD:-}
      GRAFANA_PASSWORD: ${GRAFANA_PASSWORD:-}
    volumes:
      - cluster:/cluster
      - owner-password:/passwords/owner
      - node-password:/passwords/node
      - grafana-password:/passwords/grafana
      - bootstrap:/nodes/bootstrap
      - node1:/nodes/node1
      - node2:/nodes/node2
      - node3:/nodes/node3
      - node4:/nodes/node4
    command: [compose, setup]
    depends_on:
      db-volume: {condition: service_completed_successfully}
      bootstrap: {condition: service_started} # only so that the image is built first

  bootstrap:
    <<: *app
    build: # builds the image that the other gossip-price services also use
      context: .
      args:
        GO_IMAGE: ${GO_IMAGE:-golang:1.26.11-bookworm@sha256:dc40a13b61304647ed7e5d581d246b86413dfc29d63c6d018310feb93cd98fc0}
        VERSION: ${VERSION:-}
        HTTPS_PROXY: ${HTTPS_PROXY:-}
    command: [compose, node]
    restart: unless-stopped
    stop_grace_period: 10s
    environment:
      <<: *settings
      GP_BOOTSTRAP: "true"
      GP_PRIVATEKEY: ${BOOTSTRAP_PRIVATEKEY:-}
    volumes: ["bootstrap:/data", "cluster:/cluster:ro"]

  migrate:
    <<: *app
    command: [compose, migrate]
    environment:
      GP_DATABASEURL: postgres://postgres:${POSTGRES_PASSWORD:-}@db:5432/gossip_price?sslmode=disable&passfile=/passwords/owner/pgpass
      GP_NODEDATABASEURL: *node-database-url
    volumes: ["owner-password:/passwords/owner:ro", "node-password:/passwords/node:ro"]
    healthcheck: {disable: true}
    depends_on:
      db: {condition: service_healthy}

  node1:
    <<: *node
    environment:
      <<: *node-settings
      GP_PRIVATEKEY: ${NODE1_PRIVATEKEY:-}
    ports: ["127.0.0.1:${NODE1_PORT:-9001}:9000"]
    volumes: ["node1:/data", "cluster:/cluster:ro", "node-password:/passwords/node:ro"]

  node2:
    <<: *node
    environment:
      <<: *node-settings
      GP_PRIVATEKEY: ${NODE2_PRIVATEKEY:-}
    ports: ["127.0.0.1:${NODE2_PORT:-9002}:9000"]
    volumes: ["node2:/data", "cluster:/cluster:ro", "node-password:/passwords/node:ro"]

  node3:
    <<: *node
    environment:
      <<: *node-settings
      GP_PRIVATEKEY: ${NODE3_PRIVATEKEY:-}
    ports: ["127.0.0.1:${NODE3_PORT:-9003}:9000"]
    volumes: ["node3:/data", "cluster:/cluster:ro", "node-password:/passwords/node:ro"]

  node4:
    <<: *node
    environment:
      <<: *node-settings
      GP_PRIVATEKEY: ${NODE4_PRIVATEKEY:-}
    ports: ["127.0.0.1:${NODE4_PORT:-9004}:9000"]
    volumes: ["node4:/data", "cluster:/cluster:ro", "node-password:/passwords/node:ro"]

  replay: # docker compose --profile offline up -d
    <<: *app
    profiles: [offline]
    command: [replay-prices, --addr, "0.0.0.0:8080", --also, "${GP_PAIRS:-ETH-USD}"]
    restart: unless-stopped
    healthcheck: {disable: true}
    depends_on:
      bootstrap: {condition: service_started} # only so that the image is built first

  prometheus: # docker compose --profile monitoring up -d
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.5@sha256:aafa9d694e6a883c02db516d9f6e5b84e14195f49a2a6456a4cca815edda72b9}
    profiles: [monitoring]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
      - --storage.tsdb.retention.size=2GB
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: ${PROMETHEUS_MEMORY:-1g}
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes: ["./deploy/prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]
    logging: *logging

  alertmanager:
    image: ${ALERTMANAGER_IMAGE:-prom/alertmanager:v0.34.1@sha256:e9733bafb1bdef9b00e25a21f8f99dc26a22224bf16641ad754d1649f4c3357a}
    profiles: [monitoring]
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --cluster.listen-address= # disables clustering
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: ${ALERTMANAGER_MEMORY:-256m}
    ports: ["127.0.0.1:${ALERTMANAGER_PORT:-9093}:9093"]
    volumes: ["./deploy/alertmanager:/etc/alertmanager:ro", "alertmanager:/alertmanager"]
    logging: *logging

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.4.15@sha256:2894082f6cf7081aefdc1389265c04000812309208c190d75e8c65f7a30e4b7e}
    profiles: [monitoring]
    entrypoint: # Grafana reads the variable only when its volume is new
      - sh
      - -ec
      - |
        GF_SECURITY_ADMIN_PASSWORD=$${GF_SECURITY_ADMIN_PASSWORD:-$$(cat /passwords/grafana/password)}
        if [ -e /var/lib/grafana/grafana.db ]; then
          printenv GF_SECURITY_ADMIN_PASSWORD | grafana cli admin reset-admin-password --password-from-stdin
        fi
        exec /run.sh
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-} # viewing needs no login
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/gossip-price.json
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: ${GRAFANA_MEMORY:-1g}
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
      - grafana-password:/passwords/grafana:ro
    logging: *logging
    depends_on:
      setup: {condition: service_completed_successfully}

volumes:
  db:
  cluster:
  owner-password:
  node-password:
  grafana-password:
  bootstrap:
  node1:
  node2:
  node3:
  node4:
  prometheus:
  alertmanager:
  grafana:

# Runs network {{.Name}}: Postgres, a bootstrap node and the gossip nodes. See README.txt.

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
  restart: unless-stopped
  stop_grace_period: 10s
  environment: {GP_APIADDR: "0.0.0.0:9000", GP_ROSTERFILE: /roster/roster.txt}
  ports: ["127.0.0.1::9000"] # random host port; find it with: docker compose port node1 9000
  depends_on:
    migrate: {condition: service_completed_successfully}
    bootstrap: {condition: service_started}

services:
  db:
    image: &postgres ${POSTGRES_IMAGE:-postgres:17.11@sha256:2d2b8998d31037bf721cfdf764d76ba74171b4fab3431b7f72c27c56ddbdf9e3}
    command: ["-c", "max_connections=200"] # five for each of up to 36 nodes, and 20 to spare
    restart: unless-stopped
    stop_signal: SIGINT # fast shutdown: don't wait for clients to disconnect
    user: postgres # owns the data directory, so it needs neither root nor capabilities
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: ["/var/run/postgresql:mode=3777", /tmp]
    mem_limit: ${DB_MEMORY:-1g}
    env_file: [db.env]
    environment:
      PGDATA: /var/lib/postgresql/data # the default differs between image versions
      PGDATABASE: gossip_price # the database that psql opens
      PSQL_HISTORY: /tmp/psql_history # the home directory is read-only
    volumes: ["db:/var/lib/postgresql/data"]
    logging: *logging
    healthcheck: # uses TCP, because the server listens only on its Unix socket during initialization
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "postgres", "-d", "gossip_price"]
      interval: 2s
      timeout: 3s
      retries: 30
    depends_on:
      db-volume: {condition: service_completed_successfully}

  db-volume: # with Postgres 18 and later images, a new volume belongs to root
    <<: *app
    healthcheck: {disable: true}
    image: *postgres
    entrypoint: [chown, "postgres:postgres", /var/lib/postgresql/data]
    cap_add: [CHOWN]
    network_mode: none
    volumes: ["db:/var/lib/postgresql/data"]

  bootstrap:
    <<: *app
    restart: unless-stopped
    stop_grace_period: 10s
    env_file: [network.env, bootstrap.env]
    environment: {GP_ROSTERFILE: /roster/roster.txt}
    volumes: ["bootstrap:/data", "./.roster:/roster:ro"]

  migrate:
    <<: *app
    command: [migrate]
    env_file: [migrate.env]
    healthcheck: {disable: true}
    depends_on:
      db: {condition: service_healthy}
{{range .Members}}
  {{.Name}}:
    <<: *node
    env_file: [network.env, {{.Name}}.env]
    volumes: ["{{.Name}}:/data", "./.roster:/roster:ro"]
{{end}}
volumes:
  db:
  bootstrap:
{{range .Members}}  {{.Name}}:
{{end -}}

# Runs one node in network {{.Network}}.
# You may edit this file: 'gossip-price org join' never rewrites it.

x-app: &app
  image: ${GOSSIP_PRICE_IMAGE:-gossip-price:local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: ${NODE_MEMORY:-512m}
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

services:
  node:
    <<: *app
    restart: unless-stopped
    stop_grace_period: 10s
    # One check costs about as much CPU as an idle node uses in a minute.
    healthcheck: {test: [CMD, /gossip-price, healthcheck], interval: 60s, timeout: 10s, retries: 2}
    user: "{{.UID}}:{{.GID}}" # the owner of the key and of ./data; with rootless Docker, use "0:0"
    env_file: [accepted/network.env, node.env]
    environment:
      GP_APIADDR: "0.0.0.0:{{.APIPort}}"
      GP_SIGNERS: /accepted/roster.txt
{{- if .KeyFile}}
      GP_KEYFILE: /secrets/node.key
{{- end}}
{{- if .PasswordFile}}
      GP_KEYPASSWORD_FILE: /secrets/password
{{- end}}
{{- if .Postgres}}
      GP_DATABASEURL: &node-url postgres://gossip_price_node:${DB_NODE_PASSWORD}@db:5432/gossip_price?sslmode=disable
{{- end}}
    volumes: # a file in node.env, such as token.txt, needs a line such as ./token.txt:/data/token.txt:ro
      - ./accepted:/accepted:ro
      - ./data:/data
{{- if .KeyFile}}
      - {{.KeyFile}}:/secrets/node.key:ro
{{- end}}
{{- if .PasswordFile}}
      - {{.PasswordFile}}:/secrets/password:ro
{{- end}}
{{- range $inside, $outside := .Files}}
      - {{$outside}}:{{$inside}}:ro # if you replace this file, restart the node
{{- end}}
    ports:
      - "{{.API}}:{{.APIPort}}" # status page and API
{{- if .Port}}
      - "{{.Port}}:{{.Port}}" # other members
{{- end}}
{{- if .Postgres}}
    depends_on:
      migrate: {condition: service_completed_successfully}

  migrate:
    <<: *app
    command: [migrate]
    environment:
      GP_DATABASEURL: postgres://postgres:${DB_OWNER_PASSWORD}@db:5432/gossip_price?sslmode=disable
      GP_NODEDATABASEURL: *node-url
    healthcheck: {disable: true}
    depends_on:
      db: {condition: service_healthy}

  db:
    <<: *app
    image: &postgres ${POSTGRES_IMAGE:-postgres:17.11@sha256:2d2b8998d31037bf721cfdf764d76ba74171b4fab3431b7f72c27c56ddbdf9e3}
    restart: unless-stopped
    stop_signal: SIGINT # fast shutdown: don't wait for clients to disconnect
    user: postgres
    tmpfs: ["/var/run/postgresql:mode=3777", /tmp]
    mem_limit: ${DB_MEMORY:-1g}
    environment:
      PGDATA: /var/lib/postgresql/data # the default differs between image versions
      PGDATABASE: gossip_price # the database that psql opens
      PSQL_HISTORY: /tmp/psql_history # the home directory is read-only
      POSTGRES_DB: gossip_price
      POSTGRES_PASSWORD: "${DB_OWNER_PASSWORD}"
    volumes: ["db:/var/lib/postgresql/data"]
    healthcheck: # uses TCP, because the server listens only on its Unix socket during initialization
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "postgres", "-d", "gossip_price"]
      interval: 2s
      timeout: 3s
      retries: 30
    depends_on:
      db-volume: {condition: service_completed_successfully}

  db-volume: # with Postgres 18 and later images, a new volume belongs to root
    <<: *app
    image: *postgres
    entrypoint: [chown, "postgres:postgres", /var/lib/postgresql/data]
    cap_add: [CHOWN]
    network_mode: none
    volumes: ["db:/var/lib/postgresql/data"]

volumes:
  db:
{{- end}}

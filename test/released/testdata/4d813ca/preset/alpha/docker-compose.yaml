# Runs one node in network acme. Works with Compose 1.29 and v2.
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
    user: "0:0" # the owner of the key and of ./data; with rootless Docker, use "0:0"
    env_file: [accepted/network.env, node.env]
    environment:
      GP_APIADDR: "0.0.0.0:9000"
      GP_SIGNERS: /accepted/roster.txt
      GP_KEYFILE: /secrets/node.key
      GP_DATABASEURL: &node-url postgres://gossip_price_node:${DB_NODE_PASSWORD}@db:5432/gossip_price?sslmode=disable
    volumes: # a file in node.env, such as token.txt, needs a line such as ./token.txt:/data/token.txt:ro
      - ./accepted:/accepted:ro
      - ./data:/data
      - ./node.key:/secrets/node.key:ro
    ports:
      - "127.0.0.1:9000:9000" # status page and API
      - "8000:8000" # other members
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

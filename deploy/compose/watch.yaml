# Runs a watcher. Copy this file to a directory of its own as docker-compose.yaml.
# See docs/guides/watch.md for installation.

services:
  watch:
    image: ${GOSSIP_PRICE_IMAGE:-gossip-price:local}
    command: watch /network ${WATCH_FLAGS:-}
    env_file: [.env]
    environment: {GP_APIADDR: "0.0.0.0:9000"}
    ports: ["${GP_APIADDR:-127.0.0.1:9030}:9000"] # GP_APIADDR in .env is the address on the host
    volumes:
      - ./network:/network:ro # a directory, because a mounted roster.txt wouldn't follow its replacement
    restart: unless-stopped
    stop_grace_period: 10s
    healthcheck: {test: [CMD, /gossip-price, healthcheck, --ready], interval: 60s, timeout: 10s, retries: 2}
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: ${WATCH_MEMORY:-512m}
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

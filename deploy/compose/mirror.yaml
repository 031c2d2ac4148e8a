# Runs a mirror. Copy this file to a directory of its own as docker-compose.yaml.
# See docs/guides/mirror.md for installation.
#
# `docker compose down -v` deletes the volume with the bookmarks and the SQLite file, if you use one.

services:
  mirror:
    image: ${GOSSIP_PRICE_IMAGE:-gossip-price:local}
    command: mirror --follow --signers /network ${MIRROR_FLAGS:?list the sources in .env, as in docs/guides/mirror.md}
    env_file: [.env]
    environment: {GP_APIADDR: "0.0.0.0:9000"}
    ports: ["${GP_APIADDR:-127.0.0.1:9020}:9000"] # GP_APIADDR in .env is the address on the host
    volumes:
      - data:/data
      - ./network:/network:ro # a directory, because a mounted roster.txt wouldn't follow its replacement
    restart: unless-stopped
    stop_grace_period: 10s
    healthcheck: {test: [CMD, /gossip-price, healthcheck, --ready], interval: 60s, timeout: 10s, retries: 2}
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: ${MIRROR_MEMORY:-512m}
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

volumes:
  data:

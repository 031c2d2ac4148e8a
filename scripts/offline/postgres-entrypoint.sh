#!/bin/sh
# Entry point of the Postgres image that scripts/offline-images.sh builds. Of the official image's features, it
# supports only POSTGRES_PASSWORD, POSTGRES_DB and PGDATA. The superuser is postgres.
set -eu
: "${POSTGRES_PASSWORD:?POSTGRES_PASSWORD must be set}" "${PGDATA:?PGDATA must be set}"

# If started as root, give the directories to the postgres user and continue as that user.
if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA" /run/postgresql
  chown postgres:postgres "$PGDATA" /run/postgresql
  chmod 700 "$PGDATA"
  exec setpriv --reuid=postgres --regid=postgres --init-groups "$0" "$@"
fi

initialize() {
  secret=$(mktemp)
  printf '%s\n' "$POSTGRES_PASSWORD" >"$secret"
  initdb --pgdata="$PGDATA" --username=postgres --pwfile="$secret" --encoding=UTF8 --locale=C.UTF-8 \
    --auth-local=trust --auth-host=scram-sha-256
  rm -f "$secret"
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  if [ "${POSTGRES_DB:-postgres}" != postgres ]; then
    echo "CREATE DATABASE \"$POSTGRES_DB\"" | postgres --single -D "$PGDATA" postgres
  fi
}

[ -s "$PGDATA/PG_VERSION" ] || initialize
exec postgres -D "$PGDATA" -c listen_addresses='*' "$@"

#!/usr/bin/env bash
# Runs a temporary PostgreSQL server on a free port of 127.0.0.1.
#
#   postgres.sh run COMMAND...     runs a command with POSTGRES_URL, POSTGRES_PORT and POSTGRES_DATA set
#   postgres.sh serve              prints the port and the data directory, and runs until its standard input closes
#   postgres.sh ctl DATA WORDS...  runs pg_ctl on that server, such as `promote`, `stop -m immediate` or `start`
#   postgres.sh signal DATA NAME   sends a signal to all of its processes, such as KILL, STOP or CONT
#
# The user `waggle`, with the password `test-password`, owns the database `waggle` and has no other right. The database
# sorts by a language's rules and is not in UTF-8. The superuser `postgres` needs no password.
#
#   POSTGRES_BIN       the folder of the programs [default: Debian's newest]
#   POSTGRES_PRIMARY   the port of a server of which this one becomes a standby, with the name `standby`
#   POSTGRES_SETTINGS  further lines of postgresql.conf

set -euo pipefail
bin=${POSTGRES_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}

# The server refuses to run as root.
unprivileged() {
  local as=()
  [ "$(id -u)" != 0 ] || as=(setpriv --reuid nobody --regid nogroup --clear-groups)
  (cd / && LC_ALL=C exec "${as[@]}" "$bin/$1" "${@:2}" </dev/null)
}

ctl() { unprivileged pg_ctl --silent --pgdata "$1" --log "$1/server.log" "${@:2}" >&2; }

signal() {
  local first children
  first=$(head -n 1 "$1/postmaster.pid")
  [ "$(readlink "/proc/$first/cwd")" = "$(realpath "$1")" ] || return 1
  # A stopped parent starts no further child.
  kill -STOP "$first"
  mapfile -t children < <(pgrep -P "$first")
  kill "-$2" "${children[@]}" "$first"
}

clean_up() {
  if signal "$data" CONT 2>/dev/null; then ctl "$data" stop -m immediate || true; fi
  rm -rf "$data"
}

start() {
  data=$(mktemp -d --tmpdir waggle-postgres.XXXXXX)
  trap clean_up EXIT
  [ "$(id -u)" != 0 ] || chown nobody "$data"
  if [ -n "${POSTGRES_PRIMARY:-}" ]; then
    unprivileged pg_basebackup -h 127.0.0.1 -p "$POSTGRES_PRIMARY" -U postgres -D "$data" -R -c fast --no-sync
    echo 'cluster_name = standby' >>"$data/postgresql.conf"
  else
    unprivileged initdb -D "$data" -U postgres -A trust -E LATIN1 --locale-provider icu --icu-locale sv \
      --wal-segsize 4 --no-sync >/dev/null
    printf 'host %s 127.0.0.0/8 %s\n' 'all,replication postgres' trust 'all all' scram-sha-256 >"$data/pg_hba.conf"
  fi
  printf '%s\n' "listen_addresses = '127.0.0.1'" "unix_socket_directories = ''" "wal_keep_size = 256MB" \
    "dynamic_shared_memory_type = mmap" "${POSTGRES_SETTINGS:-}" >>"$data/postgresql.conf"
  # Outgoing connections take higher ports, so this one stays free across a restart.
  for _ in 1 2 3 4 5; do
    port=$((10000 + RANDOM % 5000))
    echo "port = $port" >>"$data/postgresql.conf"
    ! ctl "$data" start || break
  done
  ctl "$data" status 2>/dev/null || { cat "$data/server.log" >&2 && exit 1; }
  [ -n "${POSTGRES_PRIMARY:-}" ] || unprivileged psql -qX -h 127.0.0.1 -p "$port" -U postgres \
    -c "CREATE USER waggle PASSWORD 'test-password'" -c 'CREATE DATABASE waggle OWNER waggle'
}

case ${1:-} in
  run)
    start
    POSTGRES_URL=postgres://waggle:test-password@127.0.0.1:$port/waggle POSTGRES_PORT=$port POSTGRES_DATA=$data "${@:2}"
    ;;
  serve)
    start
    echo "$port $data"
    cat >/dev/null
    ;;
  ctl | signal) "$@" ;;
  *) sed -n '2,/^$/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2 && exit 2 ;;
esac

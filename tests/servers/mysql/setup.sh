# What mysql.sh and vitess.sh share. Both source this file.
# shellcheck shell=bash disable=SC2034 # Those scripts use the variables.

MYSQL_VERSION=8.4.2
# The time within which a server starts, in seconds.
START_S=120
dist=${XDG_CACHE_HOME:-$HOME/.cache}/waggle-servers/dist
tools=$dist/mysql-$MYSQL_VERSION

# install FOLDER COMMAND...: runs the command unless it has filled the folder before. Parallel tests may all call this.
install() (
  mkdir -p "$dist"
  exec 9>"$1.lock"
  flock 9
  [ ! -e "$1.installed" ] || return 0
  rm -rf "$1"
  "${@:2}" >&2 9>&-
  touch "$1.installed"
)

# from_conda FOLDER PACKAGE...
from_conda() {
  install "$1" micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

fetch_mysql() {
  from_conda "$tools" "mysql-server=$MYSQL_VERSION" "mysql-client=$MYSQL_VERSION"
}

# initialize FOLDER SCRIPT: creates a data directory, of which each server takes a copy.
initialize() {
  "$tools/bin/mysqld" --no-defaults --user="$(id -un)" --initialize-insecure --datadir="$1" \
    --innodb-redo-log-capacity=32M --init-file="$2"
  rm "$1/auto.cnf"
}

# client PORT PROGRAM WORDS...: runs `mysql` or `mysqldump` as root.
client() {
  "$tools/bin/$2" --no-defaults --user=root --host=127.0.0.1 --port="$1" "${@:3}"
}

# retry COMMAND...: repeats a command until it succeeds. Only the output of a last, failed attempt is shown.
retry() {
  local end=$((SECONDS + START_S))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { "$@" >&2; return; }
    sleep 0.1
  done
}

# Sets `port` to one that is free and was not chosen before. Outgoing connections take higher ones.
next_port() {
  port=${port:-$((15000 + RANDOM % 5000))}
  while port=$((port + 1)) && (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do :; done
}

# Prints the settings of a small server whose data directory is $1.
server_settings() {
  printf '%s\n' '[mysqld]' "user = $(id -un)" "datadir = $1" "socket = $1.sock" "pid_file = $1.pid" \
    'bind_address = 127.0.0.1' 'performance_schema = 0' 'log_bin = binlog' 'sync_binlog = 1'
}

# Prints the further settings of MySQL, which MariaDB does not know.
mysql_settings() {
  printf '%s\n' 'mysqlx = 0' 'gtid_mode = ON' 'enforce_gtid_consistency = ON' 'innodb_redo_log_capacity = 32M' \
    'innodb_log_writer_threads = 0' 'rpl_semi_sync_source_timeout = 4294967295' \
    'plugin_load = rpl_semi_sync_source=semisync_source.so;rpl_semi_sync_replica=semisync_replica.so'
}

usage() {
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0" >&2
  exit 2
}

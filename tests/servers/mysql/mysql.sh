#!/usr/bin/env bash
# Runs a temporary MySQL server, the build of conda-forge, on a free port of 127.0.0.1.
#
#   mysql.sh fetch                       installs it with micromamba, unless it is installed
#   mysql.sh run COMMAND...              runs a command with MYSQL_URL and MYSQL_PORT set
#   mysql.sh serve                       prints the port and the server's folder, and runs until its input closes
#   mysql.sh kill FOLDER                 kills that server
#   mysql.sh start FOLDER PORT           starts it again, on any port
#   mysql.sh client PORT PROGRAM WORDS   runs `mysql` or `mysqldump` as root
#
# The user `waggle`, with the password `test-password`, may use the database `waggle` and has no other right.
#
#   MYSQL_FLAVOR     `mariadb` runs Debian's MariaDB instead
#   MYSQL_SETTINGS   further lines of the server's configuration

set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
# shellcheck source=/dev/null
source "$here/setup.sh"
# shellcheck disable=SC2154 # setup.sh sets the variable.
empty=$tools-empty-$(cksum <"$here/users.sql" | cut -d' ' -f1)

fetch() {
  fetch_mysql
  install "$empty" initialize "$empty" "$here/users.sql"
}

kill_server() {
  local pid
  pid=$(cat "$1/data.pid" 2>/dev/null) && [ "$(readlink "/proc/$pid/cwd")" = "$(realpath "$1/data")" ] || return 0
  kill -KILL "$pid"
  # The server's port is free once its last thread has ended.
  while [ -d "/proc/$pid/task" ] && [ "$(find "/proc/$pid/task" -mindepth 1 -maxdepth 1 2>/dev/null | wc -l)" -gt 1 ]; do
    sleep 0.02
  done
}

start() {
  local server=$tools/bin/mysqld
  [ "${MYSQL_FLAVOR:-}" != mariadb ] || server=/usr/sbin/mariadbd
  rm -f "$1/data.sock.lock"
  "$server" --defaults-file="$1/server.cnf" --port="$2" </dev/null >>"$1/server.log" 2>&1 &
  disown
  # The socket proves that this server has answered, and no other on the same port.
  retry "$tools/bin/mysql" --no-defaults --user=root --socket="$1/data.sock" --execute 'SELECT 1' ||
    { cat "$1/server.log" >&2 && return 1; }
}

create() {
  fetch
  folder=$(mktemp -d --tmpdir waggle-mysql.XXXXXX)
  trap 'kill_server "$folder"; rm -rf "$folder"' EXIT
  next_port
  # shellcheck disable=SC2154 # next_port sets the variable.
  { server_settings "$folder/data" && echo "server_id = $port"; } >"$folder/server.cnf"

  if [ "${MYSQL_FLAVOR:-}" = mariadb ]; then
    mariadb-install-db --no-defaults --datadir="$folder/data" --auth-root-authentication-method=normal \
      --skip-test-db >"$folder/server.log" 2>&1
  else
    cp -r "$empty" "$folder/data"
    mysql_settings >>"$folder/server.cnf"
  fi
  echo "${MYSQL_SETTINGS:-}" >>"$folder/server.cnf"

  start "$folder" "$port"
  [ "${MYSQL_FLAVOR:-}" != mariadb ] || client "$port" mysql <"$here/users.sql"
}

case ${1:-} in
  run)
    create
    MYSQL_URL=mysql://waggle:test-password@127.0.0.1:$port/waggle MYSQL_PORT=$port "${@:2}"
    ;;
  serve)
    create
    echo "$port $folder"
    cat >/dev/null
    ;;
  kill) kill_server "$2" ;;
  fetch | start | client) "$@" ;;
  *) usage ;;
esac

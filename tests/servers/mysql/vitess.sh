#!/usr/bin/env bash
# Runs a temporary Vitess with the keyspace `waggle` on free ports of 127.0.0.1: etcd, vtctld, vtgate, and a vttablet
# and a MySQL for each tablet. It has no VTOrc, so a primary changes only on request.
#
#   vitess.sh fetch             builds Vitess with Go and installs the rest with micromamba, unless that is done
#   vitess.sh run COMMAND...    runs a command with MYSQL_URL and MYSQL_PORT set
#   vitess.sh serve             prints vtgate's port and a folder, and runs until its input closes
#
# The folder has the program `vtctldclient` for this cluster, and each process's log and id, such as `vttablet-100.pid`.
# The tablets of the first shard are test-100, test-101 and so on, and those of the second begin at test-200.
#
#   VITESS_SHARDS    the shards [default: -80 80-]. One serves unless an earlier one covers its range.
#   VITESS_TABLETS   the tablets of each shard [default: 1]. With more, a commit waits for a replica.

# shellcheck disable=SC2154 # setup.sh sets variables.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/setup.sh"

VERSION=v0.24.4
bin=$dist/vitess-$VERSION
etcd=$dist/etcd-3.4.16
read -ra shards <<<"${VITESS_SHARDS:--80 80-}"

# vtcombo would be one program instead of four, but it can neither reshard nor fail over.
build() (
  local programs=(vitess.io/vitess/go/cmd/{vtgate,vtctld,vtctldclient,vttablet})
  export GOTOOLCHAIN=auto
  mkdir -p "$bin/module" && cd "$bin/module"
  go mod init servers
  go get "${programs[@]/%/@$VERSION}"
  CGO_ENABLED=0 GOGC=400 go build -trimpath -gcflags=all=-dwarf=false -ldflags='-s -w' -o "$bin/" "${programs[@]}"
  initialize "$bin/empty" "$(go list -m -f '{{.Dir}}' vitess.io/vitess)/config/init_db.sql"
)

fetch() {
  fetch_mysql
  from_conda "$etcd" etcd=3.4.16
  install "$bin" build
}

# Prints the number and the shard of each tablet.
tablets() {
  local shard replica
  for shard in "${!shards[@]}"; do
    for ((replica = 0; replica < ${VITESS_TABLETS:-1}; replica++)); do
      echo "$((100 * (shard + 1) + replica)) ${shards[shard]}"
    done
  done
}

# child NAME COMMAND...
child() {
  "${@:2}" </dev/null >"$folder/$1.log" 2>&1 &
  echo $! >"$folder/$1.pid"
}

# component NAME PROGRAM WORDS...: Vitess refuses to run as root. The program's path is relative, because another user
# cannot enter root's home.
component() {
  local as=()
  [ "$(id -u)" != 0 ] || as=(setpriv --reuid nobody --regid nogroup --clear-groups)
  next_port
  child "$1" env --chdir "$bin" "${as[@]}" "./$2" --port "$port" --bind-address 127.0.0.1 \
    --grpc-bind-address 127.0.0.1 --topo-implementation etcd2 --topo-global-server-address "$topology" \
    --topo-global-root /vitess/global --config-file-not-found-handling ignore --log-format text "${@:3}"
}

ctl() { "$folder/vtctldclient" "$@" </dev/null >>"$folder/vtctldclient.log"; }

start_topology() {
  local peer policy=none
  next_port && topology=127.0.0.1:$port
  next_port && peer=http://127.0.0.1:$port
  child etcd "$etcd/bin/etcd" --data-dir "$folder/etcd" --listen-client-urls "http://$topology" \
    --advertise-client-urls "http://$topology" --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
    --initial-cluster "default=$peer"
  retry curl -fs "http://$topology/health"

  next_port
  printf '#!/usr/bin/env bash\nexec %q --server 127.0.0.1:%s --log-level error "$@"\n' "$bin/vtctldclient" "$port" \
    >"$folder/vtctldclient"
  chmod +x "$folder/vtctldclient"
  component vtctld vtctld --grpc-port "$port" --cell test --service-map grpc-vtctld
  retry ctl GetCellInfoNames

  [ "${VITESS_TABLETS:-1}" = 1 ] || policy=semi_sync
  ctl AddCellInfo --root /vitess/test --server-address "$topology" test
  ctl CreateKeyspace --durability-policy "$policy" waggle
  for shard in "${shards[@]}"; do ctl CreateShard "waggle/$shard"; done
}

start_mysql() {
  local data=$folder/$1
  cp -r "$bin/empty" "$data"
  next_port
  { server_settings "$data" && mysql_settings; } >"$data.cnf"
  printf '%s\n' "port = $port" "server_id = $1" 'relay_log_recovery = 1' skip_replica_start super_read_only >>"$data.cnf"
  child "mysqld-$1" "$tools/bin/mysqld" --defaults-file="$data.cnf"
}

start_tablet() {
  retry test -S "$folder/$1.sock"
  next_port
  component "vttablet-$1" vttablet --grpc-port "$port" --tablet-hostname 127.0.0.1 --tablet-path "test-$1" \
    --init-keyspace waggle --init-shard="$2" --init-tablet-type replica --db-socket "$folder/$1.sock" \
    --health-check-interval 1s --service-map grpc-queryservice,grpc-tabletmanager,grpc-updatestream
  retry curl -fs "http://127.0.0.1:$port/debug/vars"
}

is_serving() {
  local serving
  serving=$(client "$gate" mysql --skip-column-names --execute 'SHOW VITESS_TABLETS' | grep -c 'PRIMARY.SERVING')
  [ "$serving" = ${#shards[@]} ] && client "$gate" mysql waggle --execute 'SHOW TABLES'
}

create() {
  local number shard
  fetch
  folder=$(mktemp -d --tmpdir waggle-vitess.XXXXXX) && chmod 755 "$folder"
  # shellcheck disable=SC2046 # Each word is the id of a child.
  trap 'kill -KILL $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$folder"' EXIT

  while read -r number shard; do start_mysql "$number"; done < <(tablets)
  start_topology
  while read -r number shard; do start_tablet "$number" "$shard"; done < <(tablets)
  while read -r number shard; do
    ((number % 100)) || retry ctl PlannedReparentShard "waggle/$shard" --new-primary "test-$number"
  done < <(tablets)

  next_port && gate=$port
  component vtgate vtgate --cell test --cells-to-watch test --mysql-server-bind-address 127.0.0.1 \
    --mysql-server-port "$gate" --mysql-auth-server-impl none --tablet-types-to-wait PRIMARY \
    --gateway-initial-tablet-timeout 1s --enable-buffer --vschema-ddl-authorized-users %
  retry is_serving
}

case ${1:-} in
  fetch) fetch ;;
  run)
    create
    MYSQL_URL=mysql://waggle@127.0.0.1:$gate/waggle MYSQL_PORT=$gate "${@:2}"
    ;;
  serve)
    create
    echo "$gate $folder"
    cat >/dev/null
    ;;
  *) usage ;;
esac

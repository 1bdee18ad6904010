#!/usr/bin/env bash
# A real Apache Cassandra of 1 to 3 nodes on loopback, from its Maven artifacts.
# Needs Java 17, Maven and util-linux. `cassandra.sh help` lists the commands.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
home=$(realpath -m "${CASSANDRA_STATE:-${XDG_CACHE_HOME:-$HOME/.cache}/waggle-servers/cassandra}")
cluster=${CASSANDRA_CLUSTER:-waggle}          # clusters of different names live side by side
data=$(realpath -m "${CASSANDRA_DATA:-$home/$cluster}")   # node1..3: settings, data, log, pid
nodes=${CASSANDRA_NODES:-1}                   # 1..3
net=${CASSANDRA_NET:-127.0.0}                 # node i listens on $net.i; all of 127.0.0.0/8 is loopback
port=${CASSANDRA_PORT:-9042}                  # CQL; "auto" picks free ports at the first start
heap=${CASSANDRA_HEAP:-512M}
sync=${CASSANDRA_COMMITLOG_SYNC:-batch}       # batch | group | periodic
wait_seconds=${CASSANDRA_WAIT_S:-120}
read -ra datacenters <<<"${CASSANDRA_DATACENTERS:-}"   # the data centre of each node; without them, all are in "datacenter1"
parent_death_signal=
classes=$home/classpath-$(cksum <"$here/pom.xml" | cut -d' ' -f1)

usage() {
  cat <<'U'
usage: cassandra.sh VERB
  fetch           get the jars (once; every start does it when they are missing)
  start [I...]    start the cluster, or nodes I; a node that runs is left alone
  wait            until every node answers CQL and sees the others
  stop [I...]     TERM, then KILL after 20 s; the data stays
  kill I          SIGKILL, as a crash      pause I / resume I   SIGSTOP / SIGCONT, as a stall
  status          one line a node: number, state, address, pid, resident memory
  java            the path of the Java 17 that runs the nodes
  contact         ADDRESS:PORT of every node, comma separated
  run CMD...      start, wait, CMD with CASSANDRA_CONTACT set, stop and wipe whatever happens
  nodetool ARG... for node 1, if it was started with CASSANDRA_JMX_PORT; pass -p PORT
  wipe            stop and delete this cluster's data
environment: CASSANDRA_NODES 1..3, _CLUSTER waggle, _NET 127.0.0, _PORT 9042|auto, _HEAP 512M, _COMMITLOG_SYNC batch|group|periodic,
             _GROUP_MS 5, _WAIT_S 120, _DATA folder, _STATE folder, _JAVA path, _JVM_FLAGS, _LOG INFO,
             _SETTINGS further lines for cassandra.yaml, _DATACENTERS one name for each node
U
}

die() { echo "cassandra.sh: $*" >&2; exit 1; }
all() { seq 1 "$nodes"; }
chosen() { if [ $# -gt 0 ]; then echo "$@"; else all; fi; }
address() { echo "$net.$1"; }
open() { timeout 2 bash -c "exec 3<>/dev/tcp/$1/$2" 2>/dev/null; }

# The node's pid if that process is still ours: a recycled pid does not carry our folder in its command line.
pid_of() {
  local pid; pid=$(cat "$data/node$1/pid" 2>/dev/null) || return 1
  grep -qzxF -- "-Dcassandra.storagedir=$data/node$1" "/proc/$pid/cmdline" 2>/dev/null && echo "$pid"
}

fetch() {
  [ -e "$classes/.whole" ] && return
  mkdir -p "$home"
  (
    flock 9
    [ -e "$classes/.whole" ] && exit
    mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$classes" >&2
    touch "$classes/.whole"
  ) 9>"$home/fetch.lock"
}

# Ports are chosen once a cluster and kept beside its data; below the range the kernel gives to outgoing connections.
ports() {
  if [ -e "$data/ports" ]; then read -r port storage <"$data/ports"; return; fi
  storage=7000
  if [ "$port" = auto ]; then port=$(free_port); storage=$(free_port "$port"); fi
  mkdir -p "$data" && echo "$port $storage" >"$data/ports"
}
free_port() {
  local try i
  for _ in $(seq 50); do
    try=$((20000 + RANDOM % 12000)); [ "$try" != "${1:-}" ] || continue
    for i in $(all); do open "$(address "$i")" "$try" && continue 2; done
    echo "$try"; return
  done
  die "no free port"
}

# Evenly spread tokens: -2^63 + (i-1) * 2^64/n.
token() {
  case $nodes.$1 in
    ?.1) echo -9223372036854775808 ;;
    2.2) echo 0 ;;
    3.2) echo -3074457345618258603 ;;
    3.3) echo 3074457345618258602 ;;
  esac
}

settings() {
  local i=$1 dir=$data/node$1 seeds snitch=SimpleSnitch
  [ ${#datacenters[@]} = 0 ] || snitch=GossipingPropertyFileSnitch
  seeds=$(for j in $(all); do address "$j"; done | paste -sd,)
  cat "$here/cassandra.yaml"
  cat <<Y

cluster_name: $cluster
endpoint_snitch: $snitch
initial_token: "$(token "$i")"
listen_address: $(address "$i")
rpc_address: $(address "$i")
storage_port: $storage
native_transport_port: $port
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "$seeds"
data_file_directories: ["$dir/data"]
commitlog_directory: $dir/commitlog
hints_directory: $dir/hints
saved_caches_directory: $dir/saved_caches
commitlog_sync: $sync
${CASSANDRA_SETTINGS:-}
Y
  case $sync in
    periodic) echo "commitlog_sync_period: 10000ms   # an answered write may be lost for 10 s" ;;
    group) echo "commitlog_sync_group_window: ${CASSANDRA_GROUP_MS:-5}ms   # an answered write is on the disk" ;;
    batch) ;;                                   # the same, each write syncs at once
    *) die "CASSANDRA_COMMITLOG_SYNC: group, batch or periodic, not '$sync'" ;;
  esac
}

log_settings() {
  cat <<X
<configuration>
  <appender name="file" class="ch.qos.logback.core.FileAppender">
    <file>$1/system.log</file>
    <encoder><pattern>%date{ISO8601} %-5level [%thread] %logger{0}:%line %msg%n</pattern></encoder>
  </appender>
  <root level="${CASSANDRA_LOG:-INFO}"><appender-ref ref="file"/></root>
</configuration>
X
}

# Cassandra 5.0 runs on no Java after 17, so the default one may not do.
find_java() {
  local java
  [ -z "${CASSANDRA_JAVA:-}" ] || { echo "$CASSANDRA_JAVA"; return; }
  for java in /usr/lib/jvm/*17*/bin/java "$(type -P java)"; do
    if [[ $("$java" -version 2>&1) == *'version "17'* ]]; then echo "$java"; return; fi
  done
  die "found no Java 17; install it (Debian: openjdk-17-jre-headless) or set CASSANDRA_JAVA"
}

# What Java 17 has to open for Cassandra 5.0 (its own list of server options, less the compiler's).
java_flags() {
  local p
  echo -Djdk.attach.allowAttachSelf=true -Dio.netty.tryReflectionSetAccessible=true
  for p in java.base/jdk.internal.misc java.base/java.lang.ref java.management.rmi/com.sun.jmx.remote.internal.rmi \
    java.rmi/sun.rmi.registry java.rmi/sun.rmi.server java.sql/java.sql jdk.unsupported/sun.misc jdk.attach/sun.tools.attach; do
    echo "--add-exports=$p=ALL-UNNAMED"
  done
  for p in java.base/java.lang.module java.base/jdk.internal.loader java.base/jdk.internal.ref java.base/jdk.internal.reflect \
    java.base/jdk.internal.math java.base/jdk.internal.module java.base/jdk.internal.util.jar java.base/sun.nio.ch java.base/java.io \
    java.base/java.nio java.base/java.lang java.base/java.lang.reflect java.base/java.util java.base/java.util.concurrent \
    java.base/java.util.concurrent.atomic jdk.management/com.sun.management.internal; do
    echo "--add-opens=$p=ALL-UNNAMED"
  done
}

# Cassandra locks all its memory where it may, heap untouched so far included: 400 MiB and 3 s more for nothing in a test.
# The parent-death signal (set by run) ends the node with this script, however the script ends.
confined() {
  local caps=()
  ulimit -l 64 2>/dev/null || true
  [ "$EUID" != 0 ] || caps=(--bounding-set=-ipc_lock --inh-caps=-ipc_lock)
  exec setpriv ${parent_death_signal:+--pdeathsig "$parent_death_signal"} "${caps[@]}" "$@"
}

start_one() {
  local i=$1 dir=$data/node$1 jmx=
  [ "$i" != 1 ] || jmx=${CASSANDRA_JMX_PORT:-}
  pid_of "$i" >/dev/null && return
  open "$(address "$i")" "$port" && die "$(address "$i"):$port is taken; set CASSANDRA_PORT=auto or another CASSANDRA_NET"
  mkdir -p "$dir"
  [ ! -e "$dir/system.log" ] || mv "$dir/system.log" "$dir/system.log.1"
  settings "$i" >"$dir/cassandra.yaml"
  log_settings "$dir" >"$dir/logback.xml"
  printf 'dc=%s\nrack=rack%s\n' "${datacenters[i - 1]:-datacenter1}" "$i" >"$dir/rackdc.properties"
  # shellcheck disable=SC2046,SC2086
  confined setsid "$java" $(java_flags) -Xms"$heap" -Xmx"$heap" -Xss256k -XX:+ExitOnOutOfMemoryError -XX:+PerfDisableSharedMem \
    ${CASSANDRA_JVM_FLAGS:--XX:TieredStopAtLevel=1 -XX:+UseSerialGC} -Djava.net.preferIPv4Stack=true -Djava.io.tmpdir="$dir" \
    -Dcassandra.config="file://$dir/cassandra.yaml" -Dcassandra.storagedir="$dir" -Dlogback.configurationFile="$dir/logback.xml" \
    -Dcassandra-rackdc.properties="file://$dir/rackdc.properties" ${jmx:+-Dcassandra.jmx.local.port=$jmx} \
    -Dcassandra.ring_delay_ms=1000 -Dcassandra.skip_wait_for_gossip_to_settle=0 -Dcassandra.superuser_setup_delay_ms=0 \
    -Dcassandra.auth_bcrypt_gensalt_log2_rounds=4 -Dcassandra.schema_pull_interval_ms=5000 \
    -cp "$classes/*" org.apache.cassandra.service.CassandraDaemon </dev/null >"$dir/console.log" 2>&1 9>&- &
  echo $! >"$dir/pid"
  disown $!
  while kill -0 $! 2>/dev/null && ! pid_of "$i" >/dev/null; do sleep 0.02; done   # until it is java
}

start() {
  java=$(find_java); fetch; ports
  { flock 9; for i in $(chosen "$@"); do start_one "$i"; done; } 9>"$data/lock"
}

# A node is up when it serves CQL, and the cluster is when each has seen every other one up. A node forgets a peer
# that falls silent while it starts, and sends it no schema changes until it has seen it again.
up() {
  open "$(address "$1")" "$port" || return 1
  local j
  for j in $(all); do
    [ "$j" = "$1" ] || grep -E "/$(address "$j"):$storage (is now|has been silent) " "$data/node$1/system.log" |
      tail -n 1 | grep -q UP || return 1
  done
}
wait_up() {
  local i until=$((SECONDS + wait_seconds))
  ports
  for i in $(all); do
    until up "$i"; do
      pid_of "$i" >/dev/null || { tail -n 20 "$data/node$i/console.log" >&2; die "node $i ended; see $data/node$i/system.log"; }
      [ $SECONDS -lt $until ] || die "node $i not up after $wait_seconds s; see $data/node$i/system.log"
      sleep 0.2
    done
  done
}

signal() { local pid; pid=$(pid_of "$2") || die "node $2 does not run"; kill -"$1" "$pid"; }

# SIGNAL NODE...: all at once, then KILL for what is left after 20 s.
end() {
  local i pid sig=$1; shift
  for i in "$@"; do if pid=$(pid_of "$i"); then kill "-$sig" "$pid"; kill -CONT "$pid"; fi; done
  for i in "$@"; do
    for _ in $(seq 100); do pid_of "$i" >/dev/null || break; sleep 0.2; done
    if pid=$(pid_of "$i"); then kill -KILL "$pid"; while pid_of "$i" >/dev/null; do sleep 0.1; done; fi
    rm -f "$data/node$i/pid"
  done
}
# shellcheck disable=SC2046
stop() { end TERM $(chosen "$@"); }
wipe() { end KILL 1 2 3; rm -rf "${data:?}"/node[123] "$data/ports" "$data/lock"; rmdir "$data" 2>/dev/null || true; }

status() {
  local i pid state
  ports
  for i in $(all); do
    if pid=$(pid_of "$i"); then
      state=starting; open "$(address "$i")" "$port" && state=up
      grep -q '^State:.T' "/proc/$pid/status" && state=paused
      echo "$i $state $(address "$i"):$port pid=$pid rss_mib=$(awk '/^VmRSS/ {print int($2 / 1024)}' "/proc/$pid/status")"
    else
      echo "$i down $(address "$i"):$port"
    fi
  done
}

contact() { ports; for i in $(all); do echo "$(address "$i"):$port"; done | paste -sd,; }
nodetool() {
  java=$(find_java)
  # shellcheck disable=SC2046
  "$java" $(java_flags) -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Duser.home="$data/node1" \
    -cp "$classes/*" org.apache.cassandra.tools.NodeTool -h 127.0.0.1 "$@"
}
run() {
  trap wipe EXIT; trap 'exit 130' INT TERM
  parent_death_signal=KILL
  # shellcheck disable=SC2046
  start $(all); wait_up
  CASSANDRA_CONTACT=$(contact) "$@"
}

[[ $nodes == [123] ]] || die "CASSANDRA_NODES: 1, 2 or 3, not '$nodes'"
verb=${1:-}; shift || true
case $verb in
  fetch | start | stop | status | contact | nodetool | run | wipe) "$verb" "$@" ;;
  java) find_java ;;
  wait) wait_up ;;
  kill) signal KILL "${1:?node}" ;;
  pause) signal STOP "${1:?node}" ;;
  resume) signal CONT "${1:?node}" ;;
  *) usage; [ "$verb" = help ] ;;
esac

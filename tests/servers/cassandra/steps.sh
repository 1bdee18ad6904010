# The steps of tests/run that need Cassandra. That script sources this file.
# shellcheck shell=bash disable=SC2154 # tests/run sets `venv`.

cassandra=tests/servers/cassandra/cassandra.sh

works_java() { command -v mvn && command -v setpriv && $cassandra java; } &>/dev/null

have_cassandra() {
  have java openjdk-17-jre-headless maven util-linux ||
    { skip "$1" 'needs Java 17 and Maven (Debian: openjdk-17-jre-headless maven)' && return 1; }
  required install-cassandra $cassandra fetch
}

# on_cassandra COMMAND...: runs tests with every node that they start on one Cassandra server.
# Each node creates a keyspace, so the server gets more memory and does not flush its schema after every table.
on_cassandra() {
  local flags='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dcassandra.test.flush_local_schema_changes=false'
  CASSANDRA_JVM_FLAGS=$flags CASSANDRA_HEAP=2G CASSANDRA_PORT=auto CASSANDRA_CLUSTER=sdk-$$ $cassandra run \
    env WAGGLE_REAL="$WAGGLE" WAGGLE="$PWD/tests/servers/cassandra/waggle" "$@"
}

cassandra_tests() {
  have_cassandra cassandra || return 0
  counted rust-cassandra nextest_counts on_cassandra "${nextest[@]}" --filterset "$ON_CASSANDRA"
  if have_python cassandra-sdk; then
    install_python_clients
    counted cassandra-sdk python_counts on_cassandra env PYTHONPATH=tests/sdk "$venv/bin/python" -m unittest -v \
      -k test_the_web_client_does_all -k test_nothing_that_was_acknowledged_is_lost test_tour test_slack_sdk
  fi
}

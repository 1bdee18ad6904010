# Selects the Rust tests with cargo-nextest's filters, and runs them. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# The packages whose unit tests belong to each area, and the modules of tests/suite that do.
# The `node` area takes everything that is not listed here, so every test belongs to an area.
declare -A PACKAGES=(
  [store]='actors-store actors-files-contract actors-files actors-retention cells-store-redb cells-files cells-data'
  [postgres]='cells-store-postgres'
  [mysql]='cells-store-mysql'
  [cassandra]='cells-store-cassandra'
  [slack]='actors-model actors-slack actors-access actors-conversations actors-edge actors-api actors-accounts actors-apps'
  [search]='actors-search cells-search cells-kafka'
  [session]='proto actors-channel actors-session cells-client'
  [cluster]='cluster cells-transport cells-bus cells-up'
  [sim]='simulations simulations-model'
)
declare -A MODULES=(
  [lint]='tidy'
  [store]='store_contract|disk|kill|stored_data'
  [slack]='slack'
  [search]='search'
  [session]='core|fairness|native|inline|conformance'
  [cluster]='up'
  [sim]='world|fold'
  [released]='released'
)

# These tests belong to the `postgres`, `mysql`, `cassandra` and `cluster` areas, whatever their module.
ON_POSTGRES='binary(suite) & test(postgres::)'
ON_MYSQL='binary(suite) & test(mysql::)'
ON_CASSANDRA='binary(suite) & test(cassandra::)'
LOADED_CLUSTERS='binary(suite) & test(/^kill::(nodes|cables|cells)/)'
ON_DATABASE="$ON_POSTGRES | $ON_MYSQL | $ON_CASSANDRA"
# These only compute, and depend on no real time.
COMPUTING='(binary(suite) & test(/^world::scenarios::/) | package(simulations-model))'
COSTS='binary(costs)'
CLAMAV='test(/^stored_data::(scans|retention::a_released_backup)/)'
# The servers tier: tests that need user namespaces, or a program other than Python, Node.js and Chromium.
SERVERS="binary(suite) & ($ON_DATABASE | $CLAMAV \
| test(as_it_ships) | test(up::bus) | test(search::servers) \
| test(stored_data::s3) | test(stored_data::images::convert) | test(monitoring::prometheus) \
| test(production::systemd) | test(disk::full::) | test(kill::cables))"

# More tests run than there are cores, because many wait for their servers.
export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$(($(nproc) + 1))}

# The command that runs the tests of the last `build_tests`. It does not wait for Cargo's lock, which Clippy may hold.
nextest=(tests/nextest run --binaries-metadata "$logs/test-binaries.jsonl" --cargo-metadata "$logs/metadata.jsonl")

# build_tests CARGO_ARGUMENTS...
build_tests() {
  required metadata save_output metadata cargo metadata --locked --format-version 1 --filter-platform host-tuple
  required test-binaries save_output test-binaries "${linting[@]}" tests/nextest list --locked \
    --list-type binaries-only --message-format json "$@"
}

# rust_tests NAME FILTER ARGUMENTS...: runs the tests that match, except for those whose tools are missing.
rust_tests() {
  counted "$1" nextest_counts "${nextest[@]}" --filterset "($2) - ($unavailable)" "${@:3}"
}

# area_tests AREA: builds and runs an area's tests, except for those that need a database.
area_tests() {
  local packages filter modules
  if [ "$1" = node ]; then
    read -ra packages <<<"${PACKAGES[*]}"
    build_tests --tests --workspace "${packages[@]/#/--exclude=}"
    modules=${MODULES[*]}
    filter="not test(/^(${modules// /|})::/)"
  else
    read -ra packages <<<"tests ${PACKAGES[$1]:-}"
    build_tests --tests "${packages[@]/#/--package=}"
    filter="test(/^(${MODULES[$1]:-})::/)"
  fi
  filter="kind(lib) | (binary(suite) & $filter) - ($ON_DATABASE) - ($LOADED_CLUSTERS)"
  case $1 in
    session) filter+=" | $COSTS" ;;
    cluster) filter+=" | $LOADED_CLUSTERS" ;;
  esac
  rust_tests "$1" "$filter"
}

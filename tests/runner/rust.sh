# Selects and runs the Rust tests. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# The packages whose unit tests belong to each area, and the modules of tests/suite that do.
# The `node` area takes everything that is not listed here, so every test belongs to an area.
declare -A PACKAGES=(
  [store]='actors-store actors-files-contract actors-files actors-retention cells-store-redb cells-files cells-data'
  [cassandra]='cells-store-cassandra'
  [slack]='actors-model actors-slack actors-access actors-conversations actors-edge actors-api actors-accounts actors-apps'
  [search]='actors-search cells-search cells-kafka'
  [session]='proto actors-channel actors-session cells-client'
  [cluster]='cluster cells-transport cells-bus cells-up'
  [sim]='simulations simulations-model'
)
declare -A MODULES=(
  [lint]='tidy::'
  [store]='store_contract:: disk:: kill:: stored_data::'
  [slack]='slack::'
  [search]='search::'
  [session]='core:: fairness:: native:: inline:: conformance::'
  [cluster]='up::'
  [sim]='world:: fold::'
  [released]='released::'
)
# These modules load a whole cluster and would starve other tests, so they run one at a time, in the `cluster` area.
SERIAL_MODULES=(kill::nodes kill::cables kill::cells)
# This module needs the released binaries, which only the nightly run builds.
UPGRADE_MODULE=kill::cells::from_release
CLAMAV_TESTS=(stored_data::scans stored_data::retention::a_released_backup)
# These tests need user namespaces, or a program other than Python, Node.js and Chromium.
SERVER_TESTS=(as_it_ships up::bus search::servers stored_data::s3 "${CLAMAV_TESTS[@]}" stored_data::images::convert
  monitoring::prometheus production::systemd disk::full::)

# The groups of tests/suite, as arguments of the test harness. Each test is in exactly one.
declare -A GROUP=(
  # The basic tier.
  [main]="${SERVER_TESTS[*]/#/--skip=} ${SERIAL_MODULES[*]/#/--skip=} --skip=cassandra:: --skip=world::scenarios::"
  [kills]="kill::nodes kill::cells --skip=$UPGRADE_MODULE"
  [scenarios]='world::scenarios::'
  # The servers tier.
  [servers]="${SERVER_TESTS[*]}"
  [partitions]='kill::cables'
  [cassandra]='cassandra:: --skip=three_replicas:: --skip=whole_matrix'
  # The nightly run.
  [upgrades]=$UPGRADE_MODULE
  [replicas]='cassandra::three_replicas::'
  [restores]='restores::cassandra::whole_matrix'
)

# Prints the packages that have unit tests. `cargo test --lib` would compile the others again too.
tested_packages() {
  local package folder
  cargo tree --locked --workspace --depth 0 --prefix none --format '{p}' |
    sed -n 's/ (proc-macro)//;s/ v[^ ]* (\(.*\))$/ \1/p' |
    while read -r package folder; do
      sed -n '/^\[lib\]/,/^$/p' "$folder/Cargo.toml" | grep -qx 'test = false' || echo "$package"
    done
}

# unit_tests AREA: runs the unit tests of the area's packages, or of `all`.
unit_tests() {
  local members package selected=()
  members=$(tested_packages)
  for package in $members; do
    if [ "$1" = node ]; then
      contains "$package" "${PACKAGES[@]}" || selected+=(-p "$package")
    elif [ "$1" = all ] || contains "$package" "${PACKAGES[$1]:-}"; then
      selected+=(-p "$package")
    fi
  done
  counted "$1-unit" cargo_counts cargo test --locked -p tests "${selected[@]}" --lib --no-fail-fast
}

cost_tests() {
  counted costs cargo_counts cargo test --locked --workspace --test costs
}

# suite NAME ARGUMENTS...: runs tests of tests/suite.
suite() {
  counted "$1" cargo_counts cargo test --locked --workspace --test suite -- "${@:2}"
}

# suite_tests AREA: runs the area's modules of tests/suite, except for the serial ones.
suite_tests() {
  local modules filters
  if [ "$1" = node ]; then
    read -ra modules <<<"${MODULES[*]}"
    filters=("${modules[@]/#/--skip=}")
  else
    read -ra filters <<<"${MODULES[$1]}"
  fi
  suite "$1-suite" "${filters[@]}" "${SERIAL_MODULES[@]/#/--skip=}" --skip=cassandra:: "${unavailable[@]}"
}

# suite_group GROUP ARGUMENTS...
suite_group() {
  local filters
  read -ra filters <<<"${GROUP[$1]}"
  suite "suite-$1" "${filters[@]}" "${@:2}" "${unavailable[@]}"
}

serial_tests() {
  suite_group kills --test-threads=1
  partition_tests
}

partition_tests() {
  contains kill::cables "${unavailable[@]}" || suite_group partitions --test-threads=1
}

# list_suite ARGUMENTS...: prints the names of the selected tests.
list_suite() {
  cargo test --quiet --locked --workspace --test suite -- --list "$@" | sed -n 's/: test$//p'
}

# Fails if a test of tests/suite is in no group or in several, or if an entry of SERVER_TESTS matches no test.
check_groups() {
  local all name filters tests grouped=()
  all=$(list_suite) || return
  for name in "${SERVER_TESTS[@]}"; do
    [[ $all == *"$name"* ]] || { echo "no test matches $name" && return 1; }
  done
  for name in "${!GROUP[@]}"; do
    read -ra filters <<<"${GROUP[$name]}"
    mapfile -t tests < <(list_suite "${filters[@]}")
    echo "$name: ${#tests[@]} tests"
    grouped+=("${tests[@]}")
  done
  diff <(sort <<<"$all") <(printf '%s\n' "${grouped[@]}" | sort) && return
  echo "These tests are in no group (<) or in several (>). Correct GROUP in tests/runner/rust.sh."
  return 1
}

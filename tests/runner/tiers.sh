# The two tiers, which together are the run of CI. No test is in both. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# in_tier TIER FUNCTION...: runs the functions if that tier is selected.
in_tier() {
  local function
  contains "$1" "${tiers[@]}" || return 0
  for function in "${@:2}"; do "$function"; done
}

lint_and_simulate() {
  in_tier basic linters check_copies chaos_seeds
  [ -n "${CI:-}" ] || in_tier basic clippy
  # These seeds need no server. They are in this tier because it leaves more CPU time idle.
  in_tier servers external_linters cell_seeds
}

computing_tests() {
  rust_tests rust-computing "$COMPUTING" --test-threads num-cpus
}

cost_tests() {
  rust_tests costs "$COSTS"
}

build_tiers() {
  if contains basic "${tiers[@]}"; then
    compile build build_workspace --bins --examples --tests
    tests/cache save workspace "$build" "$logs/build.jsonl"
    build_tests --workspace --tests
  else
    build_suite
  fi
}

process_tests() {
  local filter='none()'
  ! contains basic "${tiers[@]}" || filter="not ($SERVERS | $COMPUTING | $COSTS)"
  ! contains servers "${tiers[@]}" || filter+=" | ($SERVERS) - ($ON_DATABASE)"

  in_tier basic find_otlp_receiver find_timeline_browser find_notification_servers find_conformance_runner
  in_tier servers find_cluster_tools find_s3_server find_virus_scanner find_image_converters find_monitoring_tools \
    find_search_servers
  rust_tests rust "$filter"
}

# Browsers keep a core busy. The packages make both lanes about as long.
browser_lane() {
  in_tier basic web_tests
  in_tier servers engine_tests package_tests
}

# These tests mostly wait for their servers.
server_lane() {
  in_tier basic sdk_tests docs_tests
  in_tier servers proxy_tests ldap_tests postgres_tests mysql_tests cassandra_tests
}

# run_tiers TIER...
run_tiers() {
  local tiers=("$@")
  build_tiers
  # Its counts depend on timing, so nothing runs beside it.
  in_tier basic cost_tests

  # Work that only computes takes the CPU time that the other tests leave, so that it cannot make them time out.
  in_background when_idle lint_and_simulate
  in_background when_idle in_tier basic computing_tests

  # These include the loaded clusters, which need both cores.
  process_tests

  in_background browser_lane
  server_lane
  wait_for_background
}

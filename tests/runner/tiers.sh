# The two tiers, which together are the run of CI. No test is in both. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# in_tier TIER FUNCTION...: runs the functions if that tier is selected.
in_tier() {
  local function
  contains "$1" "${tiers[@]}" || return 0
  for function in "${@:2}"; do "$function"; done
}

lint_and_simulate() {
  in_tier basic linters cache_dependencies check_copies chaos_seeds
  # These seeds need no server. They are in this tier because it leaves more CPU time idle.
  in_tier servers external_linters cell_seeds site_tests
}

# If this fails, `engine_tests` reports what is missing.
install_engines() {
  have_engines || true
}

computing_tests() {
  rust_tests rust-computing "$COMPUTING" --test-threads num-cpus
}

# run_tiers TIER...: tests of real processes often wait. Work that only computes takes the CPU time that they leave, so
# that it cannot make them time out.
run_tiers() {
  local tiers=("$@") filter='none()'
  if contains basic "$@"; then
    filter="not ($SERVERS | $COMPUTING)"
    compile build build --workspace --bins --examples --tests
    build_tests --workspace --tests
  else
    build_binaries --bins --test suite
    build_tests --workspace --test suite
  fi
  ! contains servers "$@" || filter+=" | ($SERVERS) - ($ON_POSTGRES) - ($ON_CASSANDRA)"

  in_background when_idle lint_and_simulate
  in_background when_idle in_tier basic computing_tests
  in_tier basic find_otlp_receiver find_timeline_browser find_notification_servers find_conformance_runner
  in_tier servers find_cluster_tools find_s3_server find_virus_scanner find_image_converters find_monitoring_tools \
    find_search_servers
  in_background in_tier servers install_engines
  rust_tests rust "$filter"
  wait_for_background 1
  in_tier basic sdk_tests docs_tests web_tests
  in_tier servers proxy_tests ldap_tests engine_tests postgres_tests cassandra_tests package_tests
  wait_for_background
}

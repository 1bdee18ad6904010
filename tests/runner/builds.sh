# Builds the workspace. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# Cargo chooses the features of dependencies from the selected packages, and rebuilds when the features change. Every
# command here therefore resolves the features of the whole workspace with its dev-dependencies: it selects either
# `--workspace` or the `tests` package, which enables the same features.

# compile NAME SUBCOMMAND ARGUMENTS...: runs a required Cargo build, and saves the list of its artifacts for the cache.
compile() {
  required "$1" save_output "$1" cargo "$2" --locked --message-format=json-render-diagnostics "${@:3}"
}

# build_binaries ARGUMENTS...: builds the selected targets. `--examples` makes Cargo resolve dev-dependencies too.
build_binaries() {
  compile binaries build --workspace --examples "$@"
}

# Succeeds in CI's run of the tiers, which is the only build in its checkout.
shares_core() {
  [ -n "${CI:-}" ] && [ ${#targets[@]} = 0 ]
}

cache_dependencies() {
  ! shares_core || tests/cache save core "$build" "$logs/clippy.jsonl" "$logs/build.jsonl"
  tests/cache save workspace "$build" "$logs/clippy.jsonl" "$logs/build.jsonl"
}

check_copies() {
  check copies tests/copies "$WAGGLE" "$simulator"
}

# features SELECTION...: prints each dependency of the selected packages with its enabled features.
features() {
  cargo tree --locked "$@" --edges normal,build,dev --prefix none --format '{p} {f}' |
    sed 's/ *(\*)$//;s/ *$//' | sort -u
}

# Fails if selecting the `tests` package enables other features than selecting the workspace.
compare_features() {
  local workspace package
  workspace=$(features --workspace) && package=$(features -p tests) || return
  comm -13 <(echo "$workspace") <(echo "$package") | grep . || return 0
  echo "Another package enables more features of these crates. Add its dev-dependencies to tests/Cargo.toml."
  return 1
}

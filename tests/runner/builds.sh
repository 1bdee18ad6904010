# Builds the workspace. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# Cargo chooses the features of dependencies from the selected packages, and rebuilds when the features change. Every
# command here therefore resolves the features of the whole workspace with its dev-dependencies: it selects either
# `--workspace` or the `tests` package, which enables the same features.

# In CI, Clippy runs as part of the workspace's build. Elsewhere it is a step of its own, so that the build is shared
# with plain Cargo commands, and a warning stops no test.
linting=(env)
[ -z "${CI:-}" ] || linting+=("RUSTC_WORKSPACE_WRAPPER=$PWD/tests/lint/rustc")

# These arguments make Cargo print the list of its artifacts, which tests/cache needs.
LISTING=(--locked --message-format=json-render-diagnostics)

cargo_build() {
  cargo build "${LISTING[@]}" "$@"
}

build_workspace() {
  "${linting[@]}" cargo build "${LISTING[@]}" --workspace "$@"
}

# compile NAME COMMAND...: runs a required build, and saves the list of its artifacts.
compile() {
  required "$1" save_output "$1" "${@:2}"
}

# build_binaries ARGUMENTS...: builds the selected targets. An example makes Cargo resolve dev-dependencies too.
build_binaries() {
  compile binaries build_workspace --example ping_bot "$@"
}

# Builds what `rust_tests` needs for the tests in tests/suite.
build_suite() {
  build_binaries --bins --test suite
  build_tests --workspace --test suite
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

# The quick tier: a few tests of the basic tier, on the binary that the README's first command builds. tests/run sources
# this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# The crates with the formats, the cluster's protocols and the domain's rules.
QUICK_PACKAGES=(proto cluster actors-model)
# Slack's SDK on one node, and on a cluster whose nodes are killed in turn.
QUICK_SDK_TESTS=(test_slack_sdk test_cluster)
QUICK_BROWSER_TESTS=(talk.spec.ts)

cargo_test_counts() {
  awk '/^test result: / { p += $4; f += $6 } END { print p + 0, f + 0, 0 }' "$logs/$1.log"
}

# The browser is optional, so this installs none and counts no skip.
quick_browser_tests() {
  local -x CHROMIUM=${CHROMIUM:-$(type -P chromium-headless-shell chromium google-chrome | head -n 1)}
  if [ -z "$CHROMIUM" ] || ! works_node; then
    printf '\n== quick-browser: left out; it needs Node.js 26, and Chromium on the PATH or in CHROMIUM\n'
    return
  fi
  install_node_packages web-packages cells/web
  FORCE_COLOR=0 counted quick-browser browser_counts npm run test:browser --prefix cells/web -- \
    "${QUICK_BROWSER_TESTS[@]}"
}

run_quick() {
  local -x WAGGLE=$build/quick/waggle
  # Any other selection of packages or features would compile the dependencies again.
  compile quick-build cargo_build --profile quick --no-default-features --bin waggle
  counted quick-units cargo_test_counts cargo test --locked --profile quick --lib --no-fail-fast \
    "${QUICK_PACKAGES[@]/#/--package=}" -- --quiet
  if have_python quick-sdk; then
    install_python_clients
    PYTHONPATH=tests/sdk counted quick-sdk python_counts "$venv/bin/python" -m unittest -v "${QUICK_SDK_TESTS[@]}"
  fi
  quick_browser_tests
}

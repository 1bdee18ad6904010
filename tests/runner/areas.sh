# The tests other than those in Rust, and the steps of each area. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

SIMULATOR_SEEDS=50

javascript_linter() {
  if have_node lint-javascript; then
    check lint-javascript tests/lint/run javascript
  fi
}

# The linters that pip, npm and rustup do not install.
external_linters() {
  if step install-cargo-deny tests/lint/dependencies fetch; then
    check dependencies tests/lint/dependencies check
  else
    skip dependencies "needs micromamba, which installs conda-forge's cargo-deny"
  fi
  if have shellcheck shellcheck; then
    check lint-shell tests/lint/run shell
  else
    skip lint-shell 'needs ShellCheck (Debian: shellcheck)'
  fi
  # This follows ShellCheck, which actionlint calls.
  if step install-actionlint tests/lint/workflows fetch; then
    check lint-workflows tests/lint/workflows check
  else
    skip lint-workflows "needs micromamba, which installs conda-forge's actionlint"
  fi
}

linters() {
  check format cargo fmt --all --check
  check features compare_features
  if have_python lint-python; then
    required lint-environment python_environment "$build/lint-venv" tests/lint/requirements.txt
    PATH=$build/lint-venv/bin:$PATH check lint-python tests/lint/run python
  fi
  javascript_linter
}

clippy() {
  # `--all-targets` would also check a test build of each library and binary that has no unit tests.
  check clippy cargo clippy --locked --workspace --lib --bins --tests --examples -- -D warnings
}

check_rustdoc() {
  # `--examples` makes Cargo resolve the same features as for Clippy, so that it compiles no dependency again.
  RUSTDOCFLAGS='-D warnings' check rustdoc cargo doc --locked --workspace --no-deps --lib --examples
}

# Prints a seed derived from the commit's tree, so that a local run and CI try the same seeds. Outside a Git checkout
# the seed is derived from Cargo.lock. It has 48 bits, so JSON readers represent it exactly.
first_seed() {
  local hash
  hash=$(git rev-parse --verify --quiet 'HEAD^{tree}' 2>/dev/null) || hash=$(sha256sum Cargo.lock)
  echo $((16#${hash:0:12}))
}

seed=$(first_seed)

# These seeds simulate about an hour and acknowledge 25,000 messages on average, with a standard deviation of 2,500.
# The minimums are half of that, so only a change that makes the runs do less work can miss them.
# The regression seeds are a test in tests/suite/world/scenarios.rs.
chaos_seeds() {
  simulate seeds --seeds "$seed..$((seed + SIMULATOR_SEEDS - 1))" --hours-min 0.5 --messages-min 13000
}

# Ten consecutive seeds run each episode of the scenario once.
cell_seeds() {
  simulate cell-seeds --scenario cells --seeds "$seed..$((seed + 9))"
}

# Installs Slack's Python clients, and builds the Rust client.
prepare_sdk_clients() {
  install_python_clients
  # The Rust client is a separate workspace, because the server uses none of its dependencies.
  tests/cache restore morphism "$build/morphism"
  compile morphism cargo_build --manifest-path tests/sdk/rust/Cargo.toml --target-dir "$build/morphism"
  tests/cache save morphism "$build/morphism" "$logs/morphism.jsonl"
}

sdk_tests() {
  if have_python sdk-python; then
    { have curl curl && have openssl openssl; } || echo "The manual's commands will fail without curl and openssl."
    prepare_sdk_clients
    # These tests mostly wait for nodes, so two processes share them.
    local discover=("$venv/bin/python" -m unittest discover -v -s tests/sdk)
    in_background counted sdk-python-a-c python_counts "${discover[@]}" -p 'test_[a-c]*.py'
    counted sdk-python python_counts "${discover[@]}" -p 'test_[!a-c]*.py'
    wait_for_background 1
    counted sdk-procedures python_counts "$venv/bin/python" tests/sdk/procedures.py -v
  fi
  if have_node sdk-javascript; then
    install_node_packages sdk-packages tests/sdk/javascript
    counted sdk-javascript javascript_counts npm test --prefix tests/sdk/javascript
  fi
}

proxy_tests() {
  have_python proxies || return 0
  if have proxies nginx caddy fail2ban openssl; then
    install_python_clients
    counted proxies python_counts "$venv/bin/python" tests/sdk/proxies.py -v
  else
    skip proxies 'needs nginx, Caddy, fail2ban and openssl (Debian: nginx caddy fail2ban openssl)'
  fi
}

ldap_tests() {
  have_python ldap || return 0
  if have slapd slapd ldap-utils openssl; then
    counted ldap python_counts env PYTHONPATH=tests/sdk python3 -m unittest -v directory directory_proof
  else
    skip ldap 'needs OpenLDAP and openssl (Debian: slapd ldap-utils openssl)'
  fi
}

web_tests() {
  have_node web || return 0
  install_node_packages web-packages cells/web
  check web-types-and-bundle npm run check --prefix cells/web
  counted web-client javascript_counts npm run test:client --prefix cells/web
  counted web-sdk javascript_counts npm test --prefix cells/web
  if have browsers chromium chromium-headless-shell fonts-inter fonts-noto-color-emoji; then
    required install-sso tests/servers/sso/run
    # The agents of the browser tests use Bolt for Python and for JavaScript.
    have_python web-browser || return 0
    install_python_clients
    install_node_packages sdk-packages tests/sdk/javascript
    FORCE_COLOR=0 counted web-browser browser_counts npm run test:browser --prefix cells/web
  else
    skip web-browser 'needs Chromium (Debian: chromium chromium-headless-shell), or its path in CHROMIUM'
  fi
}

engine_tests() {
  have_node web-engines || return 0
  if have_engines; then
    install_node_packages web-packages cells/web
    FORCE_COLOR=0 counted web-engines browser_counts npm run test:engines --prefix cells/web
  else
    skip web-engines 'needs WebKit and Firefox (Debian: webkit2gtk-driver firefox-esr xvfb xauth), and micromamba'
  fi
}

docs_tests() {
  have_python docs || return 0
  counted docs python_counts python3 -m unittest discover -v -s tests/docs
}

site_tests() {
  have_python site || return 0
  if step install-mdbook tests/docs/build --install; then
    counted site python_counts python3 -m unittest discover -v -s tests/docs -p built_site.py
  else
    skip site "needs micromamba, which installs conda-forge's mdbook"
  fi
}

have_kubernetes() {
  have openssl openssl && step install-kubernetes tests/servers/kubernetes && return
  skip "$1" "needs openssl, and micromamba, which installs conda-forge's Kubernetes, Helm and bubblewrap" && false
}

# build_packages DIRECTORY: packages the debug binary.
build_packages() {
  rm -rf "$1"
  WAGGLE_BINARY=$WAGGLE WAGGLE_GZIP_LEVEL=1 required package-build cells/package/build "$1"
}

release_script_tests() {
  have_python release-scripts || return 0
  counted release-scripts python_counts python3 tests/release.py -v
}

package_tests() {
  have_python package || return 0
  local -x WAGGLE_PACKAGES=$logs/packages
  build_packages "$WAGGLE_PACKAGES"
  counted package python_counts python3 tests/package.py -v Packages
  if have_kubernetes deploy; then
    counted deploy python_counts python3 -m unittest discover -v -s tests/deploy
  fi
}

# run_area AREA
run_area() {
  case $1 in
    lint) external_linters && linters && clippy && check_rustdoc ;;
    sim | released | node) build_binaries --bins --test suite ;;
    sdk | proxies | ldap | web | docs | package) build_binaries --bin waggle ;;
    *) build_binaries --bin waggle --test suite ;;
  esac
  case $1 in
    sdk) sdk_tests ;;
    proxies) proxy_tests ;;
    ldap) ldap_tests ;;
    web) web_tests && engine_tests && javascript_linter ;;
    postgres) area_tests postgres && postgres_tests ;;
    mysql) area_tests mysql && mysql_tests ;;
    cassandra) area_tests cassandra && cassandra_tests ;;
    docs) docs_tests && site_tests ;;
    package) release_script_tests && package_tests ;;
    session) find_conformance_runner && area_tests session ;;
    cluster) find_cluster_tools && area_tests cluster ;;
    node) find_notification_servers && find_otlp_receiver && find_monitoring_tools && area_tests node && check_copies ;;
    search) find_search_servers && area_tests search ;;
    store) find_s3_server && find_virus_scanner && find_image_converters && area_tests store ;;
    sim) find_timeline_browser && area_tests sim && chaos_seeds && cell_seeds ;;
    *) area_tests "$1" ;;
  esac
}

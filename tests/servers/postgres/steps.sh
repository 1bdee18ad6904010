# The steps of tests/run that need PostgreSQL. That script sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

postgres=tests/servers/postgres/postgres.sh
# The tests in tests/sdk.
POSTGRES_GUIDES=(postgres_procedures.{Production,Growth} server_procedures.FilesInBucket)
# CI runs this guide on the embedded store.
POSTGRES_TWINS=(postgres_procedures.Restore)
POSTGRES_NODES=(postgres_connections postgres_data.{Erasure,Copies,LaggingReplica})
POSTGRES_NIGHTLY=(postgres_data.{Restores,Regions})

works_postgres() {
  compgen -G '/usr/lib/postgresql/*/bin/initdb' && command -v psql && command -v setpriv && command -v pgrep &&
    PATH=$PATH:/usr/sbin command -v pgbouncer
} >/dev/null

have_postgres() {
  have postgres postgresql pgbouncer util-linux procps ||
    { skip "$1" 'needs PostgreSQL and PgBouncer (Debian: postgresql pgbouncer)' && return 1; }
}

have_postgres_clients() {
  have_python "$1" || return 1
  if ! { have openssl openssl && have curl curl && have balancers nginx haproxy &&
    have namespaces iproute2 util-linux && step install-s3 tests/servers/s3 fetch; }; then
    skip "$1" "needs openssl, curl, HAProxy, unprivileged namespaces, and micromamba for conda-forge's minio-server"
    return 1
  fi
  install_python_clients
}

# on_postgres STEP TEST...: runs tests of tests/sdk, with one server for those that need none of their own.
on_postgres() {
  counted "$1" python_counts $postgres run env PYTHONPATH=tests/sdk "$venv/bin/python" -m unittest -v "${@:2}"
}

postgres_tests() {
  have_postgres postgres || return 0
  counted rust-postgres nextest_counts $postgres run "${nextest[@]}" --filterset "$ON_POSTGRES"
  have_postgres_clients postgres-nodes || return 0
  on_postgres postgres-guides "${POSTGRES_GUIDES[@]}"
  on_postgres postgres-nodes "${POSTGRES_NODES[@]}"
}

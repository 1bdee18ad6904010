# The steps of tests/run that need PostgreSQL. That script sources this file.
# shellcheck shell=bash disable=SC2154 # tests/run sets `nextest`.

postgres=tests/servers/postgres/postgres.sh

works_postgres() {
  compgen -G '/usr/lib/postgresql/*/bin/initdb' && command -v psql && command -v setpriv && command -v pgrep &&
    PATH=$PATH:/usr/sbin command -v pgbouncer
} >/dev/null

have_postgres() {
  have postgres postgresql pgbouncer util-linux procps ||
    { skip "$1" 'needs PostgreSQL and PgBouncer (Debian: postgresql pgbouncer)' && return 1; }
}

postgres_tests() {
  have_postgres postgres || return 0
  counted rust-postgres nextest_counts $postgres run "${nextest[@]}" --filterset "$ON_POSTGRES"
}

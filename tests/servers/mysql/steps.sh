# The steps of tests/run that need MySQL, MariaDB or Vitess. That script sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

mysql=tests/servers/mysql/mysql.sh
vitess=tests/servers/mysql/vitess.sh
# The tests that run on any server with MYSQL_URL.
MYSQL_CONTRACT='binary(suite) & test(/^store_contract::(on_mysql|mysql::any_server)::/)'

works_mariadb() { PATH=$PATH:/usr/sbin hash mariadbd mariadb-install-db 2>/dev/null; }

have_mysql() {
  step install-mysql $mysql fetch || { skip "$1" "needs micromamba, which installs conda-forge's mysql-server" && false; }
}

have_vitess() {
  if ! { works_go && have curl curl && step install-vitess $vitess fetch; }; then
    skip "$1" "needs curl, Go to build Vitess, and micromamba for conda-forge's mysql-server and etcd"
    return 1
  fi
}

# on_mysql STEP TEST...: runs tests of tests/sdk, with one server for those that need none of their own.
on_mysql() {
  counted "$1" python_counts $mysql run env PYTHONPATH=tests/sdk "$venv/bin/python" -m unittest -v "${@:2}"
}

mysql_tests() {
  have_mysql mysql || return 0
  counted rust-mysql nextest_counts $mysql run "${nextest[@]}" --filterset "$ON_MYSQL"
  have_python mysql-nodes || return 0
  have openssl openssl || { skip mysql-nodes 'needs openssl' && return 0; }
  install_python_clients
  on_mysql mysql-nodes mysql_nodes.{Connections,Data} mysql_procedures.OneServer
}

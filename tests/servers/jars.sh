# Installs a Java server from Maven Central. The servers' scripts source this file.
# shellcheck shell=bash

# install_jars SOURCE: installs the dependencies of SOURCE/pom.xml and compiles SOURCE/*.java, unless that was done for
# these files already. Prints the folder. Parallel tests may all call this, so it holds a lock.
install_jars() (
  set -e
  shopt -s nullglob
  local sources=("$1"/*.java) version folder
  version=$(cat "$1/pom.xml" "${sources[@]}" | sha256sum | cut -c 1-12)
  folder=${XDG_CACHE_HOME:-$HOME/.cache}/waggle-servers/dist/${1##*/}-$version
  mkdir -p "$folder"
  exec 9>"$folder.lock"
  flock 9
  if [ ! -e "$folder/installed" ]; then
    mvn -q -B -f "$1/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$folder" >&2
    [ ${#sources[@]} = 0 ] || javac -cp "$folder/*" -d "$folder" "${sources[@]}"
    touch "$folder/installed"
  fi
  echo "$folder"
)

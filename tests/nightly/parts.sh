# Selects and runs the checks of `tests/run nightly`. That script sources this file.
# shellcheck shell=bash disable=SC2154 # tests/run sets the variables.

nightly_table() {
  grep -v '^#' tests/nightly/parts.txt
}

# checks_of NAME: prints the checks of a part, or a check's own name. Fails for any other name.
checks_of() {
  if declare -F "nightly_check_${1//-/_}" >/dev/null; then
    echo "$1"
  else
    nightly_table | awk -v part="$1" '$1 == part { for (i = 2; i <= NF; i++) print $i }' | grep .
  fi
}

# run_nightly [NAME...]: runs these parts and checks, or all parts.
run_nightly() {
  local names=("$@") name check started
  local -x NEXTEST_PROFILE=nightly
  [ $# != 0 ] || mapfile -t names < <(nightly_table | cut -d ' ' -f 1)

  for name in "${names[@]}"; do
    for check in $(checks_of "$name"); do
      started=$SECONDS
      "nightly_check_${check//-/_}"
      printf '\n-- nightly %s: finished after %d s\n' "$check" $((SECONDS - started))
    done
  done
}

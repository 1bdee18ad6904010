# Runs steps, measures them and counts their results. tests/run sources this file.
# shellcheck shell=bash disable=SC2034,SC2154 # The files of tests/run share their variables.

# How many lines of each failed test are repeated at the end of a run.
FAILURE_LINES_MAX=40
# How many steps the summary of CPU time lists.
LARGEST_STEPS=16

# Results are kept in files, because background steps run in other processes. `steps` has a line for each step, with its
# CPU seconds, elapsed seconds, exit status and name. `counts` has lines of passed, failed and skipped tests.
: >"$logs/steps" && : >"$logs/counts"
# The processes that `in_background` has started.
background=()

# Prints the seconds of CPU time that the whole machine has used.
machine_cpu() {
  awk -v ticks="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f", ($2 + $3 + $4 + $7 + $8) / ticks }' /proc/stat
}

machine_cpu_before=$(machine_cpu)

# count PASSED FAILED SKIPPED
count() {
  echo "$*" >>"$logs/counts"
}

# timed FILE COMMAND...: runs a command, and writes its CPU times to the file. They include only the processes that
# their parents have waited for.
timed() (
  local status=0
  "${@:2}" || status=$?
  times >"$1"
  return $status
)

# step NAME COMMAND...: runs a command without input, logs its output and prints its elapsed time and CPU time.
step() {
  local name=$1 status=0 started=$SECONDS cpu
  shift
  printf '\n== %s: %s\n' "$name" "$*"
  timed "$logs/$name.time" "$@" </dev/null 2>&1 | tee "$logs/$name.log" || status=$?
  cpu=$(LC_ALL=C awk -F '[ms ]+' '{ cpu += 60 * ($1 + $3) + $2 + $4 } END { printf "%.0f", cpu }' "$logs/$name.time")
  printf -- '-- %s: exit %d after %d s, %d s of CPU time\n' "$name" $status $((SECONDS - started)) "$cpu"
  echo "$cpu $((SECONDS - started)) $status $name" >>"$logs/steps"
  return $status
}

# required NAME COMMAND...: runs a step that later steps depend on. If it fails, they do not run.
required() {
  step "$@" || exit 1
}

# check NAME COMMAND...: runs a step that counts as one test, which passes if the command succeeds.
check() {
  if step "$@"; then count 1 0 0; else count 0 1 0; fi
}

# counted NAME COUNTER COMMAND...: runs a test runner. `COUNTER NAME` prints its passed, failed and skipped counts.
counted() {
  local name=$1 counter=$2 status=0 p f s
  shift 2
  step "$name" "$@" || status=$?
  read -r p f s <<<"$("$counter" "$name")"
  # A runner that fails without naming a failed test, or that runs no test, counts as one failure.
  if { [ $status != 0 ] && [ "$f" = 0 ]; } || [ $((p + f + s)) = 0 ]; then f=$((f + 1)); fi
  count "$p" "$f" "$s"
}

# The tests that nextest calls skipped are those outside the filter.
nextest_counts() {
  awk '/^ +Summary \[/ { sub(/.*\]/, ""); n = $1; p = $4 } END { print p + 0, n - p, 0 }' "$logs/$1.log"
}

python_counts() {
  awk '/^Ran [0-9]+ tests? in/ { n = $2 }
       /^(OK|FAILED)/ { gsub(/[(),]/, " "); for (i = 2; i <= NF; i++) { split($i, kv, "="); c[kv[1]] = kv[2] } }
       END { f = c["failures"] + c["errors"]; print n - f - c["skipped"], f + 0, c["skipped"] + 0 }' "$logs/$1.log"
}

javascript_counts() {
  awk '/^# pass / { p = $3 } /^# fail / { f = $3 } /^# skipped / { s = $3 } END { print p + 0, f + 0, s + 0 }' \
    "$logs/$1.log"
}

browser_counts() {
  awk '/^  [0-9]+ passed/ { p = $1 } /^  [0-9]+ (failed|did not run)/ { f += $1 } /^  [0-9]+ skipped/ { s = $1 }
       END { print p + 0, f + 0, s + 0 }' "$logs/$1.log"
}

seed_counts() {
  awk '/"ok":true/ { p++ } /"ok":false/ { f++ } END { print p + 0, f + 0, 0 }' "$logs/$1.jsonl"
}

# save_output NAME COMMAND...: runs a command and writes its standard output to NAME.jsonl among the logs.
save_output() {
  "${@:2}" >"$logs/$1.jsonl"
}

# simulate NAME ARGUMENTS...: runs the simulator. Each seed counts as one test.
simulate() {
  counted "$1" seed_counts save_output "$1" "$simulator" run --json "${@:2}"
}

skip() {
  printf '\n== %s: skipped, %s\n' "$1" "$2"
  count 0 0 1
}

# Repeats the output of the failed tests, because a CI log may keep only the end of a run. The patterns are those of
# Rust, Playwright, unittest and Node.js. The last lines of a log show a crash, or the error of another program.
print_failures() {
  local name
  awk '$3 != 0 { print $4 }' "$logs/steps" | while read -r name; do
    printf '\n== failed: %s (%s)\n' "$name" "$logs/$name.log"
    awk -v max=$FAILURE_LINES_MAX '/^( +(FAIL|TIMEOUT|SIG[A-Z]+) \[|  [0-9]+\) \[|(FAIL|ERROR): | *not ok )/ {
      left = max } /^ +PASS \[|^ *[Ss]tack backtrace:$/ { left = 0 } NF && left-- > 0' "$logs/$name.log"
    tail -n 6 "$logs/$name.log"
  done
}

print_largest_steps() {
  printf '\n== largest steps\n%7s %10s\n' 'CPU, s' 'elapsed, s'
  sort -rn "$logs/steps" | awk -v max=$LARGEST_STEPS -v elapsed=$SECONDS '{ cpu += $1 }
    NR <= max { printf "%7d %10d  %s\n", $1, $2, $4 } END { printf "%7d %10d  all steps\n", cpu, elapsed }'
  # A step's time lacks the processes that nothing waits for, such as Chromium's renderers and detached servers.
  printf '%7d %10d  the whole machine\n' $(($(machine_cpu) - machine_cpu_before)) $SECONDS
}

# Runs when tests/run exits. An early exit counts as a failure.
finish() {
  local status=$? passed failed skipped
  [ $status = 0 ] || count 0 1 0
  stop_background
  print_largest_steps
  print_failures
  read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' "$logs/counts")
  printf '\nfinished in %d s\n%d passed, %d failed, %d skipped\n' $SECONDS "$passed" "$failed" "$skipped"
  if [ "$failed" != 0 ] || [ "$passed" = 0 ]; then exit 1; fi
  if [ "$skipped" != 0 ] && [ "$skips" = forbidden ]; then exit 1; fi
  exit 0
}

# ---- Background steps ----

# in_background COMMAND...: runs steps in a process group of their own. `wait_for_background` prints their output.
# shellcheck disable=SC2030,SC2031 # The subshell has background steps of its own.
in_background() {
  set -m
  (
    set +m
    background=()
    trap stop_background EXIT
    exec >"$logs/background-$BASHPID" 2>&1
    "$@"
  ) </dev/null &
  background+=($!)
  set +m
}

# when_idle COMMAND...: after `in_background`, runs the steps with the lowest priority.
when_idle() {
  local process=$BASHPID
  renice 19 --pid $process >/dev/null
  "$@"
}

# wait_for_background [COUNT]: waits for all background steps, or for those of the last COUNT calls.
wait_for_background() {
  local left
  for ((left = ${1:-${#background[@]}}; left > 0; left--)); do
    wait "${background[-1]}" || count 0 1 0
    cat "$logs/background-${background[-1]}" && rm "$logs/background-${background[-1]}"
    unset 'background[-1]'
  done
}

stop_background() {
  kill -- "${background[@]/#/-}" 2>/dev/null || true
}

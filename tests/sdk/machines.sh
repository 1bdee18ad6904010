# Stands in for the commands that need root, systemd or other machines, so that the manual's procedures run as written.
# Each machine is a folder in $MACHINES, and $ROOT is the folder of the one that a command runs on.
# shellcheck shell=bash disable=SC2154 # The test sets the variables.

# sudo [-u USER] [NAME=VALUE...] COMMAND...
sudo() (
  [ "$1" != -u ] || shift 2
  while [[ $1 == *=* ]]; do
    export "${1?}"
    shift
  done
  "$@"
)

# scp FILE... MACHINE:DIRECTORY
scp() {
  local target=${*: -1}
  cp "${@:1:$#-1}" "$MACHINES/${target%%:*}${target#*:}"
}

# aws s3 sync DIRECTORY s3://BUCKET: uploads with the key and the endpoint in the environment.
aws() (
  find "$3" -type f -printf '%P\n' | while read -r file; do
    curl --silent --show-error --fail --upload-file "$3/$file" --aws-sigv4 aws:amz:us-east-1:s3 \
      --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
      "$AWS_ENDPOINT_URL/${4#s3://}/$file" || exit
  done
)

# editor FILE: makes the change that the test has put into $EDIT.
editor() {
  sed -i "$EDIT" "$1"
}

# The procedures sleep only between two checks.
sleep() {
  command sleep 0.2
}

# systemctl VERB [waggle]
systemctl() {
  case "$*" in
    daemon-reload | 'enable waggle') ;;
    'start waggle' | 'enable --now waggle') start_service ;;
    'stop waggle') stop_service ;;
    'restart waggle') stop_service && start_service ;;
    *) echo "no stand-in for: systemctl $*" && return 1 ;;
  esac
}

# Runs the packaged unit's command. Like systemd, it does not wait until the node is ready.
start_service() {
  local words
  read -ra words < <(sed -n "/^ExecStart=/{s///; s#\(^\| \)/#\1$ROOT/#g; p}" "$UNIT")
  rm -f "$ROOT/pid" "$ROOT/exit" "$ROOT/ready"
  (
    set -a +e
    # shellcheck source=/dev/null
    source "$ROOT/etc/waggle/environment"
    "${words[@]}" >"$ROOT/ready" 2>>"$ROOT/log" &
    echo $! >"$ROOT/pid"
    wait $!
    echo $? >"$ROOT/exit"
  ) </dev/null >>"$ROOT/log" 2>&1 &
  until [ -s "$ROOT/pid" ]; do command sleep 0.02; done
}

# Fails unless the node stops cleanly.
stop_service() {
  [ -e "$ROOT/pid" ] || return 0
  [ -e "$ROOT/exit" ] || kill "$(<"$ROOT/pid")"
  until [ -s "$ROOT/exit" ]; do command sleep 0.02; done
  rm "$ROOT/pid"
  [ "$(<"$ROOT/exit")" = 0 ]
}

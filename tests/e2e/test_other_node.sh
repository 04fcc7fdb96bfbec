#!/bin/sh
# A worker's folder is on a shared file system, and the control commands run on another node, where
# the worker's Unix socket is visible but nobody listens. A UTS namespace gives the worker a
# different host name.
unshare --uts true 2>/dev/null || exit 77
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

printf '#!/bin/sh\necho node-7 >/proc/sys/kernel/hostname && exec "$@"\n' >"$dir/node"
chmod +x "$dir/node"
on_node="unshare --uts $dir/node"

commands_say() { # TEXT [COMMAND THAT RUNS THEM]
    for command in 'status --worker' 'top --json' pause resume; do
        # shellcheck disable=SC2086 # a verb and its option
        ! ${2:-} "$gradmill" $command --dir "$dir/house" >"$dir/said.txt" 2>&1 || fail "$command has reached a worker"
        grep -q "$1" "$dir/said.txt" || fail "$command says \"$(cat "$dir/said.txt")\", and not \"$1\""
    done
}
node_start() {
    : >"$dir/house.log"
    inside=$on_node
    worker_start house --json
    inside=
    until_true worker_ready house
}

# shellcheck disable=SC2119 # none of the arguments
broker_start
node_start
rm "$dir/house/control"
python3 -c 'import socket, sys; socket.socket(socket.AF_UNIX).bind(sys.argv[1])' "$dir/house/control"
commands_say 'its worker runs on another machine, node-7'
commands_say 'its worker runs, but cannot be reached' "$on_node"
ln -s house "$dir/gradmill-worker"
! (cd "$dir" && "$gradmill" top --json) >"$dir/said.txt" 2>&1 || fail "top has reached a worker"
grep -q 'another machine, node-7' "$dir/said.txt" || fail "without --dir, top says \"$(cat "$dir/said.txt")\""

# A killed worker's lock is free. With node-local locks a running worker looks the same from another
# node, so the message there must allow for both.
finish KILL house
commands_say 'no worker runs in this folder' "$on_node"
commands_say 'started on another machine, node-7, and either still runs or was killed'

node_start
finish TERM house
commands_say 'no worker runs in this folder'

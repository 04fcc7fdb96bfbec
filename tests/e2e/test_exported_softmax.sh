#!/bin/sh
# A graph with permute and softmax trains to the same hash locally and on a broker with a cheating
# worker. GM_RELEASED names a release that lacks these operations. It must refuse the graph when it
# trains locally or is the broker, and as a worker it must get none of the gradient tasks.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../model/exported/regressor")
market_open "$(realpath "$1")"
cd "$dir" || exit 1
current=$gradmill

released() { # FUNCTION ARGUMENTS
    gradmill=$GM_RELEASED
    "$@"
    gradmill=$current
}
refused() { # TEXT COMMAND...
    text=$1
    shift
    ! "$@" >said.txt 2>&1 || fail "$* was not refused"
    tr -s '\n ' ' ' <said.txt | grep -q -e "$text" || fail "$* said: $(cat said.txt)"
}

cp "$stored"/*.npy "$stored/model.safetensors" .
sed 's/"steps": 8/"steps": 12, "shards": 2/; /validation/d; s/"y.npy",/"y.npy"/' "$stored/job.json" >job.json
sed 's/\["tanh", \[9\]\]/["softmax", [9], [0]]/; s/\["reshape", \[12\], \[\]/["permute", [12], [[0, 1], 2, 1]/' \
    "$stored/graph.json" >graph.json
[ "$(grep -c -e softmax -e permute graph.json)" -eq 2 ] || fail "the graph lacks an operation"
train_alone job

if [ -n "${GM_RELEASED:-}" ]; then
    refused 'gradmill-graph' "$GM_RELEASED" train job.json --out never
    released broker_start
    refused 'requires the operations permute and softmax, and the broker is too old' ask submit job.json
    finish TERM broker
    port_draw
fi

broker_start --segments never
worker_start house
if [ -n "${GM_RELEASED:-}" ]; then
    released worker_start old
    until_true grep -q 'no task' old.log
fi
honest_start() { [ -e a.pid ] || worker_start a --level scalar; }
after_ban=honest_start
liar_convict scaled "shards beside a liar" job_submit job
[ -z "${GM_RELEASED:-}" ] || ! grep -e gradient -e failed old.log || fail "the old worker got a task that it cannot compute"

#!/bin/sh
# A graph with permute and softmax trains to the same hash locally and on a broker with a cheating
# worker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../training/model/exported/regressor")
market_open "$(realpath "$1")"
cd "$dir" || exit 1

cp "$stored"/*.npy "$stored/model.safetensors" .
sed 's/"steps": 8/"steps": 12, "shards": 2/; /validation/d; s/"y.npy",/"y.npy"/' "$stored/job.json" >job.json
sed 's/\["tanh", \[9\]\]/["softmax", [9], [0]]/; s/\["reshape", \[12\], \[\]/["permute", [12], [[0, 1], 2, 1]/' \
    "$stored/graph.json" >graph.json
[ "$(grep -c -e softmax -e permute graph.json)" -eq 2 ] || fail "the graph lacks an operation"
train_alone job

broker_start --segments never
worker_start house
honest_start() { [ -e a.pid ] || worker_start a --level scalar; }
after_ban=honest_start
liar_convict scaled "shards beside a liar" job_submit job

#!/bin/sh
# A classifier head of zeros passes no gradient back, so audits find mostly zeros. An honest
# worker's results are then replayed and accepted, and the job's report says why, even after the
# broker restarts.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
command -v python3 >/dev/null || { echo "python3 is missing"; exit 77; }
market_open "$(realpath "$1")"
python3 -B "$(dirname "$0")/resnet.py" "$dir/export" zeros || fail "the network was not written"
cat >"$dir/job.json" <<END
{ "version": 3, "name": "zeros",
  "model": { "config": "export/graph.json", "weights": "export/model.safetensors" },
  "data": { "kind": "arrays", "x": "export/x.npy", "y": "export/y.npy" },
  "train": { "steps": 1, "batch": 24, "shards": 8, "optimizer": { "name": "sgd", "lr": 1e-3 } } }
END
train_alone job

broker_start --replay-first 0
worker_start house
worker_start honest
until_true grep -q 'slot 0' "$dir/honest.log"
job_until job grep -q 'multiplications are by zero' "$dir/broker.log"
count=$(grep -c 'multiplications are by zero' "$dir/broker.log")
[ "$(job_number rejected)" -eq 0 ] || fail "honest work was rejected"
finish TERM broker
broker_start
ask verify "$job" >"$dir/report.txt"
grep -q "^zeros  *$count audits* found mostly zeros" "$dir/report.txt" || fail "$count were logged: $(cat "$dir/report.txt")"
[ "$(ask verify "$job" --json | number_field zero_audits)" -eq "$count" ] || fail "the JSON has another count"

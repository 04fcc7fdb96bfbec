#!/bin/bash
# uploads.sh GRADMILL [BROKER OPTIONS] measures what a new worker uploads for a small job, broken
# down by purpose. Run it from the project's root. It needs curl and ss, and the ports PORT, PORT +
# 1 and PORT + 5.
set -euo pipefail
gradmill=$(readlink -f "$1")
shift
config=$PWD/examples/bytes-gpt/config.json
port=${PORT:-21860}
http=127.0.0.1:$((port + 5))
market=(--broker "tcp://127.0.0.1:$port" --broker-key broker.key.pub)
dir=$(mktemp -d)
pids=()
trap 'kill "${pids[@]}"; wait; rm -rf "$dir"' EXIT
cd "$dir"

start() {
    local name=$1
    shift
    "$gradmill" key new "$name.key" >/dev/null 2>&1 || [ -f "$name.key" ]
    "$gradmill" "$@" --key "$name.key" --dir "$name" >"$name.out" 2>"$name.err" &
    pids+=($!)
    for _ in $(seq 100); do
        [ -s "$name.out" ] && return
        sleep 0.1
    done
    cat "$name.err" >&2
    exit 1
}

sed 's/"n_layer": 4/"n_layer": 2/; s/"n_embd": 128/"n_embd": 32/' "$config" >config.json
cat >job.json <<'JOB'
{ "version": 1, "name": "gpt", "model": { "config": "config.json", "init_seed": 1 },
  "data": { "kind": "bytes", "path": "/usr/share/common-licenses/*", "validation": 0.05 },
  "train": { "steps": 30, "batch": 64, "seq": 128, "shards": 2, "seed": 1,
             "optimizer": { "name": "sgd", "lr": 0.01 } } }
JOB
for name in house buyer; do "$gradmill" key new $name.key >/dev/null 2>&1; done
start broker broker --open --house house.key.pub --listen "tcp://127.0.0.1:$port" --http "$http" "$@"
start house worker "${market[@]}" --threads 1 --priority normal
start worker worker "${market[@]}" --threads 1 --priority normal
timeout 300 "$gradmill" submit job.json --workers any --wait --key buyer.key "${market[@]}" 2>&1 | tail -n 1
curl -s "$http/metrics?token=$(cat broker/page.token)" | grep -E '^gradmill_(blob_bytes|upload_bytes|results)_total'
ss -Htinp | grep -A 1 "pid=${pids[2]}," | grep -o 'bytes_sent:[0-9]*' |
    awk -F : '{ sum += $2 } END { print "the worker sent over TCP:", sum }'

#!/bin/sh
# A worker with too little memory to keep all of a task's activations still gets the task,
# recomputes them, and is audited and paid. The job must give the weights of `train`. A worker
# that lacks the memory even for that must get no task.
# shellcheck disable=SC1091,SC2154,SC2034 # what market.sh sets and reads
. "$(dirname "$0")/market.sh"
market_open "$1"

told() { job_text text | grep -q "$1"; }
offered() { ask offers --json | grep -q "$1"; }
has_token() { tokens_count "$1" "$2" && [ "$kept" -gt 0 ]; }
mib_needed() { job_text text | sed -n "s/.*$1 \([0-9]*\) MiB$2.*/\1/p"; }

job_write first 1 1 0
sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 128, "n_layer": 8/; s/"n_positions": 16/"n_positions": 64/' \
    "$dir/config.json"
"$gradmill" train "$dir/first.json" --out "$dir/base" --threads 1 --json >/dev/null || fail "no base"
cat >"$dir/lora.json" <<END
{ "version": 1, "name": "lora", "model": { "base": "base" }, "adapter": { "rank": 4 },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0.1 },
  "train": { "steps": 2, "batch": 8, "seq": 64, "shards": 2, "eval_batches": 1 },
  "verify": { "replay": 1 } }
END
train_alone lora

broker_start --price 1000000
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "no credits"
worker_start house --memory 8MiB
worker_start tiny --memory 8MiB
until_true offered '"recomputes":true'
ask submit "$dir/lora.json" --budget 50 >"$dir/submit.log" 2>&1 || fail "no job was submitted"
job=$(sed -n 's/^job \([0-9a-f]*\)$/\1/p' "$dir/submit.log")
grep -q 'has enough memory' "$dir/submit.log" || fail "submit did not warn"
until_true told 'MiB of memory for tensors.*host memory'
say "ok: $(job_text text)"
least=$(mib_needed 'worker with' ' of memory')
host=$(mib_needed 'a GPU with' ' of host')
offloaded=$(mib_needed 'needs only' '')

# After a restart, the broker must arrive at the same minimum of memory.
finish TERM broker
broker_start --price 1000000
until_true told "waits for a.* worker with $least MiB"

# This worker is one MiB short, and asks for the waiting tasks before any other can take them.
worker_start short --memory "$((least - 1))MiB"
short_has_asked() { grep -q 'no task' "$dir/short.log" || has_token short lease; }
until_true short_has_asked

# A worker with little memory computes the gradients, since the trusted worker has no room for them
# yet.
worker_start small --memory "${offloaded}MiB" --host-memory "${host}MiB"
until_true offered '"host_memory_bytes":[1-9]'
offered '"fits":\[\],"fits_with_host_memory":\[\]' || fail "offers does not say what fits"
until_true has_token small attestation

# For evaluations and replays, give the trusted worker just the minimum of memory that the broker
# asks for.
finish TERM house
worker_start house --memory "${least}MiB"
job_wait
same_params "workers with $least MiB, and with $offloaded MiB and host memory"
"$gradmill" train "$dir/lora.json" --dry-run --threads 1 --memory "${least}MiB" --json |
    grep -q '"recompute_share":0\.' || fail "the plain plan fits $least MiB"
until_true has_token small verdict
has_token small challenge || fail "the small worker was not audited"
awk -v earned="$(account_of small earned)" 'BEGIN { exit !(earned > 0) }' ||
    fail "the small worker was not paid: $(operate account "$dir/small.key.pub" --json)"
! grep -e 'bytes allowed' "$dir/small.log" "$dir/house.log" || fail "a task did not fit"
! has_token short lease || fail "a worker got a task that does not fit it"
finish TERM short

# Fault injection that changes the program needs no more memory than honest work.
finish TERM small
finish TERM house
worker_start house --memory 8MiB
worker_start liar --memory "${least}MiB" --lie wiring
until_true grep -q 'slot 0' "$dir/liar.log"
ask submit "$dir/lora.json" --budget 40 >/dev/null 2>&1 || fail "no second job was submitted"
liar_done() { has_token liar attestation || grep -q 'bytes allowed' "$dir/liar.log"; }
until_true liar_done
has_token liar attestation || fail "a worker that lies has no room for its task"

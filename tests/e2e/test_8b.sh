#!/bin/sh
# One QLoRA step of Llama 3.1 8B's shape, with random weights, by an untrusted worker with 8.76 GB:
# test_8b.sh GRADMILL RANDOM_BASE [LAYERS [TOKENS [MEMORY]]]. It takes 35 GB of disk, and half an hour on
# two cores. The result passes its audit, and the worker stays within a tenth of its plan.
# shellcheck disable=SC1091,SC2154,SC2034 # what market.sh sets and reads
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
patience_s=${GM_E2E_PATIENCE_S:-43200}
market_open "$1"
segments=auto
layers=${3:-32} tokens=${4:-2048} memory=${5:-8756000000}

peak_bytes() { awk '/^VmHWM/ { printf "%.0f", $2 * 1024 }' "/proc/$(pid_of "$1")/status"; }
stepped() {
    job_at 1 && return 0
    runs worker || fail "the worker has ended"
    sleep 5
    return 1
}

cat >"$dir/config.json" <<END
{ "model_type": "llama", "vocab_size": 128256, "hidden_size": 4096, "intermediate_size": 14336,
  "num_hidden_layers": $layers, "num_attention_heads": 32, "num_key_value_heads": 8, "rope_theta": 500000,
  "max_position_embeddings": 131072, "tie_word_embeddings": false }
END
cat >"$dir/job.json" <<END
{ "version": 1, "name": "8b", "model": { "base": "base", "quantize": "nf4" }, "adapter": { "rank": 16 },
  "data": { "kind": "tokens", "path": "tokens.npy", "validation": 0 },
  "train": { "steps": 1, "batch": 1, "seq": $tokens }, "verify": { "replay": 0 }, "profile": "exact-f32/1" }
END
python3 -c 'import struct, sys
head = str({"descr": "<u2", "fortran_order": False, "shape": (16384,)}).ljust(117) + "\n"
ids = (i * i % 50021 for i in range(16384))
sys.stdout.buffer.write(b"\x93NUMPY\1\0v\0" + head.encode() + struct.pack("<16384H", *ids))' >"$dir/tokens.npy"
"$2" "$dir/config.json" "$dir/base" || fail "no base"
# `train` also holds AdamW's two moments in memory, unlike a worker that only computes gradients.
moments=$((layers * 1310720 * 8))
"$gradmill" train "$dir/job.json" --dry-run --memory $((memory + moments)) --json >"$dir/plan.json" ||
    fail "the job does not fit $memory bytes"
planned=$(($(number_field peak_bytes <"$dir/plan.json") - moments))

# The trusted worker ("house") gets only enough memory for the optimizer update.
broker_start --replay-first 0 --heartbeat 30s
job_submit job
rm -r "$dir/base"
worker_start house --memory 1500000000
began_s=$(date +%s)
start worker worker --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key" \
    --dir "$dir/worker" --memory "$memory"
until_true stepped

peak=$(peak_bytes worker)
say "loss $(ask status "$job" --json | sed 's/.*"loss_first":\([^,]*\).*/\1/') after $(($(date +%s) - began_s)) s"
say "bytes: planned $planned, worker $peak, broker $(peak_bytes broker)"
ask verify "$job" --json >"$dir/verify.json" || fail "verify ended with $?"
say "$(number_field audits <"$dir/verify.json") audit of $(number_field tiles <"$dir/verify.json") tiles"
[ "$(number_field audits <"$dir/verify.json")" -eq 1 ] || fail "the result was not audited"
[ $((peak * 10)) -le $((planned * 11)) ] || fail "the worker took more than a tenth over its plan"
[ $((peak * 10)) -ge $((planned * 9)) ] || fail "the plan is more than a tenth too high"

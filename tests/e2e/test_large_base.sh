#!/bin/sh
# Checks that peak memory does not grow with the base model's size in `submit` and in the broker,
# and grows by only one copy of it in `train` and in a worker. The model is mostly one embedding
# table of 65,536 rows, and a WIDTH of 8192 makes it 1 GB.
#
#   test_large_base.sh GRADMILL RANDOM_BASE [WIDTH]
# shellcheck disable=SC1091,SC2154,SC2034 # what market.sh sets and reads
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
random_base=$2
slack_kb=32768

# peak_of COMMAND...: runs it, and prints its peak memory in KiB.
peak_of() {
    python3 -c 'import resource, subprocess, sys
with open(sys.argv[1], "w") as out:
    subprocess.run(sys.argv[2:], stdout=out, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)' "$dir/out.json" "$@"
}

peak_so_far() { awk '/^VmHWM/ { print $2 }' "/proc/$(pid_of "$1")/status"; }

measure() { # WIDTH
    cat >"$dir/config.json" <<END
{ "model_type": "llama", "vocab_size": 65536, "hidden_size": $1, "intermediate_size": 64, "head_dim": 32,
  "num_attention_heads": 2, "num_hidden_layers": 1, "max_position_embeddings": 16, "tie_word_embeddings": true }
END
    "$random_base" "$dir/config.json" "$dir/base" || fail "no base"
    base=$(($(wc -c <"$dir/base/model.safetensors") / 1024))
    train=$(peak_of "$gradmill" train "$dir/job.json" --out "$dir/alone-$1" --threads 1 --json) || fail train
    alone=$(text_field params <"$dir/out.json")
    broker_start
    submit=$(peak_of "$gradmill" submit "$dir/job.json" --json --broker "$address" \
        --broker-key "$dir/broker.key.pub" --key "$dir/requester.key") || fail submit
    job=$(text_field job <"$dir/out.json")
    worker_start house
    job_wait
    same_params "a base of $base KiB"
    broker=$(peak_so_far broker)
    worker=$(peak_so_far house)
    say "peak KiB: train $train, submit $submit, broker $broker, worker $worker"
    echo "$((train - base)) $submit $broker $((worker - base))" >>"$dir/peaks.txt"
    finish KILL house
    finish KILL broker
    rm -rf "$dir/broker" "$dir/house" "$dir/fetched"
}

python3 -c 'import struct, sys
head = "{\"descr\": \"<u2\", \"fortran_order\": False, \"shape\": (64,)}".replace("\"", chr(39)).ljust(117) + "\n"
sys.stdout.buffer.write(b"\x93NUMPY\1\0v\0" + head.encode() + struct.pack("<64H", *range(0, 64000, 1000)))' >"$dir/tokens.npy"
cat >"$dir/job.json" <<END
{ "version": 1, "name": "large", "model": { "base": "base" }, "adapter": { "rank": 2 },
  "data": { "kind": "tokens", "path": "tokens.npy", "validation": 0 }, "train": { "steps": 1, "batch": 1, "seq": 2 } }
END
measure 256
measure "${3:-1024}"
awk -v slack=$slack_kb 'NR == 1 { split($0, small) }
    NR == 2 { for (i = 1; i <= NF; i++) if ($i > small[i] + slack) exit 1 }' "$dir/peaks.txt" ||
    fail "memory grows with the base (train, submit, broker, worker): $(cat "$dir/peaks.txt")"

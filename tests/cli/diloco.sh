#!/bin/sh
# Tests `train` with DiLoCo: its output and files, early stopping, Ctrl-C, and adapters under a
# small memory limit.
# shellcheck disable=SC1091,SC2154 # what lib.sh sets
set -eu
. tests/cli/lib.sh
export GRADMILL_THREADS=1
diloco=', "diloco": {"replicas": 3, "inner_steps": 4}'

job_write job 10 "$diloco"', "save_every": 5'
expect 0 '^round 3/3  loss' train job.json --out out --profile
grep -q 'pack_int4\|all others' said.txt || fail "no profile: $(cat said.txt)"
grep -q '^- Rounds: 3 of 3' out/README.md || fail "the model card: $(cat out/README.md)"
[ "$(echo out/checkpoint-*)" = out/checkpoint-2 ] || fail "checkpoints: $(ls out)"
[ "$(grep -c '"loss":' out/log.jsonl)" = 3 ] || fail "the log: $(cat out/log.jsonl)"
expect 0 '"steps":3,"tokens":1440,.*"replicas":3,"inner_steps":4' train job.json --dry-run --json
expect '[1-9]*' 'round 1, replica 1, step [0-9]*: the .* holds NaN' train job.json --out diverged \
    --set train.optimizer.lr=100 --set train.optimizer.weight_decay=100 --set train.diloco.inner_steps=10

job_write flat 40 "$diloco"', "eval_every": 1, "early_stopping": 2'
expect 0 'stopped early, after round 3 of 10' train flat.json --out flat --set train.optimizer.lr=0

echo '{"version": 1, "name": "sites", "model": {"config": "config.json"}, "data": {"kind": "private", "sets": ["a"]},
  "train": {"steps": 4, "batch": 6, "optimizer": {"lr": 1}'"$diloco"'}}' >sites.json
expect '[1-9]*' 'train.diloco: cannot be used with "private" data' train sites.json --dry-run

# A round that would last for minutes is stopped after its first inner step.
job_write long 100000 ', "diloco": {"replicas": 3, "inner_steps": 16384}'
"$gradmill" train long.json --out long 2>long.txt &
until grep -q 'replica 1/3, step' long.txt; do
    kill -0 $! || fail "$(cat long.txt)"
    sleep 0.05
done
kill -TERM $!
! wait $! || fail "the stopped run succeeded"
grep -q 'stopped after round 0 of 7' long.txt || fail "$(cat long.txt)"

echo '{"model_type": "llama", "hidden_size": 64, "intermediate_size": 64, "num_hidden_layers": 1,
  "num_attention_heads": 2, "vocab_size": 256, "max_position_embeddings": 32}' >config.json
job_write base 1
"$gradmill" train base.json --out base --json >/dev/null
echo '{"version": 1, "name": "qlora", "model": {"base": "base", "quantize": "nf4"}, "adapter": {"rank": 16},
  "data": {"kind": "bytes", "path": "text.txt"}, "train": {"steps": 5, "seq": 16'"$diloco"'}}' >qlora.json
expect 0 'up to 4 in a round, each of 9 samples in 3 shards' train qlora.json --dry-run
expect 0 least_bytes train qlora.json --dry-run --json
least=$(json least_bytes said.txt)
hash=$(params qlora.json roomy)
[ "$(params qlora.json tight --memory "$least")" = "$hash" ] || fail "another hash in $least bytes"
expect '[1-9]*' 'with "shards": 9' train qlora.json --out refused --memory $((least * 99 / 100)) --json

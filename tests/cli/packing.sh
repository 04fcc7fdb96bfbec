#!/bin/sh
# Packing several samples into a row must give the same loss, validation loss and update as one
# sample per row.
set -eu
. tests/cli/lib.sh

job_write job 1
sed -i 's/"vocab_size": 256/"vocab_size": 379/; s/"n_positions": [0-9]*/"n_positions": 64/' config.json
expect 0 params train job.json --out base
cp "$sources/tests/foundations/text/gpt2.json" base/tokenizer.json
echo '{"eos_token": "<|end|>"}' >base/tokenizer_config.json
awk 'BEGIN { for (i = 1; i <= 40; i++) { printf "{\"prompt\": \"%d:\", \"completion\": \"", i * i
    for (j = 0; j < (i == 7 ? 90 : i * 7 % 11); j++) printf " %d", j * i % 10
    print "\"}" } }' >data.jsonl
cat >text.json <<'END'
{ "version": 1, "name": "text", "model": { "base": "./base" }, "data": { "path": "data.jsonl", "validation": 0.25 },
  "allow": ["blank_answers", "leaked_validation"],
  "train": { "steps": 3, "batch": 30, "seq": 64, "eval_every": 1, "eval_batches": 10,
             "optimizer": { "name": "sgd", "lr": 0.5 } } }
END
says() {
    tr '\n' ' ' <said.txt | grep -qF -e "$1" || fail "\"$1\" is not in: $(cat said.txt)"
}
losses() { # [SETTINGS]: all of a run, each step of which is the whole dataset
    rm -rf out
    expect 0 params train text.json --out out --threads 1 "$@"
    grep -o '"loss[a-z_]*":[0-9.]*' out/log.jsonl | cut -d: -f2
}

cp data.jsonl other.jsonl
for validation in 0.25 '{"share": 0.25, "shuffle": true}' other.jsonl; do
    set -- --set "data.validation=$validation"
    [ "$validation" = other.jsonl ] && count=40 || count=30
    losses "$@" --set train.batch="$count" >alone.txt
    says 'times as much as it would'
    expect 0 "packing: $count samples in" train text.json --dry-run "$@" --set data.packing=true --set train.batch=1
    rows=$(sed -n 's/^packing: [0-9]* samples in \([0-9]*\) row.*/\1/p' said.txt)
    [ $((3 * rows)) -le "$count" ] || fail "$count samples take $rows rows"
    losses "$@" --set data.packing=true --set train.batch="$rows" >packed.txt
    paste alone.txt packed.txt | awk '{ d = $1 / $2 - 1; bad += d * d > 1e-11 } END { exit bad || NR != 7 }' ||
        fail "$validation: other losses: $(paste alone.txt packed.txt)"
done

# A text that is longer than a row is cut into rows, and none of it is lost.
seq 200 | tr '\n' ' ' >long.txt
set -- --set data.path=long.txt --set data.validation=0 --set train.batch=1 --dry-run
expect 0 'in the loss' train text.json "$@"
learned=$(grep '^text:' said.txt)
expect 0 "$learned" train text.json "$@" --set data.packing=true

expect 0 'use "packing": true' train text.json "$@" --set data.join=all
expect 3 'replaces "join": "all"' train text.json "$@" --set data.join=all --set data.packing=true
expect 3 'not supported with DPO' train text.json "$@" --set objective=dpo --set data.packing=true
expect 3 'counts rows, and the 30 training samples fill only' train text.json --dry-run --set data.packing=true

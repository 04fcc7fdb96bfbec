#!/bin/sh
# train --sweep on this machine's own devices.
# shellcheck disable=SC1091,SC2154 # what lib.sh sets
set -eu
. tests/cli/lib.sh
export GRADMILL_THREADS=1
job_write job 3 ', "eval_every": 1'
set -- train job.json --sweep train.optimizer.lr=1e-3,1e-2 --sweep train.seed=1,2

expect 0 '^lr-1e-2_seed-2: 3 steps, 432 tokens' "$@" --dry-run
expect 3 'lr-fast: ' train job.json --sweep train.optimizer.lr=1e-3,fast --out never
[ ! -e never/lr-1e-3 ] || fail "a job began before a wrong value was refused"
expect 2 'needs --out' "$@"
expect 2 'remove the subfolder' "$@" --out never --overwrite

expect 0 '^ *1  lr-1e-2_seed-.  done  *3 ' "$@" --out whole
grep -A 5 '^  rank' said.txt >table.txt
for lr in 1e-3 1e-2; do
    for seed in 1 2; do
        name=lr-${lr}_seed-$seed
        hash=$(params job.json "$name" --set train.optimizer.lr=$lr --set train.seed=$seed)
        cmp "$name/model.safetensors" "whole/$name/model.safetensors"
        cmp "$name/best/model.safetensors" "whole/$name/best/model.safetensors"
        python3 - "$name" "$hash" <<'END' || fail "sweep.json or the page does not describe $name"
import json, sys
name, params = sys.argv[1:]
job = next(j for j in json.load(open("whole/sweep.json"))["jobs"] if j["name"] == name)
log = [json.loads(line) for line in open(f"{name}/log.jsonl")]
assert (job["params"], job["state"]) == (params, "done")
for curve, field in ("training", "loss"), ("validation", "loss_validation"):
    wanted = [(line["step"], round(line[field], 5)) for line in log if field in line]
    assert len(wanted) >= 3 and [(s, round(v, 5)) for s, v in job["curves"][curve]] == wanted
assert name in open("whole/sweep.html").read()
END
    done
done

# If the time limit allows only one step per run, each job takes three runs, and one more to write
# its result.
runs=0 status=75
while [ $status = 75 ] && [ $runs -lt 30 ]; do
    runs=$((runs + 1)) status=0
    "$gradmill" "$@" --out broken --for 1ms >said.txt 2>&1 || status=$?
    [ $status != 75 ] || ! grep -q '^params\|^model' said.txt || fail "a stopped sweep shows a result"
done
[ $status/$runs = 0/16 ] || fail "exit code $status after $runs runs: $(cat said.txt)"
grep -A 5 '^  rank' said.txt | diff - table.txt || fail "a requeued sweep has another table"
diff -r -x runs -x log.jsonl -x sweep.json whole broken || fail "a requeued sweep leaves other files"

# An archived sweep from an earlier version has finished its first job, and must continue with the
# second.
tar --no-same-owner -xJf "$sources/tests/stored/sweep1-local.txz"
expect 0 '"event":"sweep"' train job.json --sweep train.optimizer.lr=1e-3,1e-2 --out stored --json
[ "$(grep -c '"state":"running"' said.txt)" = 1 ] || fail "the stored sweep did not train one job: $(cat said.txt)"
params job.json unbroken --set train.optimizer.lr=1e-2 >/dev/null
cmp unbroken/model.safetensors stored/lr-1e-2/model.safetensors

# A finished sweep trains nothing, except for a job whose folder has gone or a value that is new.
trained() { grep -c '"state":"running"' said.txt || true; }
expect 0 '"event":"sweep"' "$@" --out whole --json
[ "$(trained)" = 0 ] || fail "a finished sweep has trained: $(cat said.txt)"
rm -r whole/lr-1e-3_seed-2
expect 0 lr-3e-3_seed-2 train job.json --sweep train.optimizer.lr=1e-3,1e-2,3e-3 --sweep train.seed=1,2 --out whole --json
[ "$(trained)" = 3 ] || fail "other jobs than three were trained: $(cat said.txt)"
cmp lr-1e-3_seed-2/model.safetensors whole/lr-1e-3_seed-2/model.safetensors

expect 4 'belongs to another sweep' train job.json --sweep train.seed=1,2 --out broken
expect 4 'result of another job' "$@" --out broken --for 1h --set train.steps=4
cp text.txt kept.txt
seq 2 6001 >text.txt
expect 4 'other data' "$@" --out broken --for 1h
mv kept.txt text.txt
expect 0 . "$@" --out broken --for 1h

# With the options of a batch job, a finished result is reused only if its input files are
# unchanged.
cp text.txt second.txt
set -- train job.json --sweep data.path=text.txt,second.txt --out paths --grace 1m
expect 0 . "$@"
seq 2 6001 >second.txt
expect 4 'second.*other data' "$@"

# Jobs whose samples share a prefix must still count as having the same validation set, and so get
# ranks.
sed -i 's/"vocab_size": 256/"vocab_size": 379/' config.json
expect 0 params train job.json --out base
sed -i 's/"vocab_size": 379/"vocab_size": 256/' config.json
cp "$sources/tests/foundations/text/gpt2.json" base/tokenizer.json
echo '{"eos_token": "<|end|>"}' >base/tokenizer_config.json
seq -f '{"text": "every line begins with these words %g"}' 200 >lines.jsonl
echo '{"version": 3, "model": {"base": "./base"}, "adapter": {"rank": 2},
       "data": {"kind": "text", "path": "lines.jsonl", "validation": 0.1}, "train": {"steps": 2, "batch": 2, "seq": 32}}' >lines.json
expect 0 '"rank":4' train lines.json --sweep train.optimizer.lr=1e-1,1e-2,1e-3,1e-4 --out prefixed --json

# A job that diverges stops no other, and is not trained again.
set -- train job.json --set train.steps=12 --set train.optimizer.weight_decay=100 --sweep train.optimizer.lr=100,1e-4 --out rates
expect 8 '1 of 2 jobs did not end well; lr-100: .*NaN' "$@"
grep -q '^ *1  lr-1e-4  *done' said.txt || fail "the other job has no rank: $(cat said.txt)"
expect 8 '"state":"diverged"' "$@" --json
[ "$(trained)" = 0 ] || fail "a job that has diverged was trained again"

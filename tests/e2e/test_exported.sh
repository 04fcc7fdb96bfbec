#!/bin/sh
# A model exported from PyTorch, with dropout and frozen tensors, must give the same weights
# locally, in a private pool, in segments, beside a cheating worker, and when a third party
# recomputes it.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../training/model/exported/tagger")
market_open "$(realpath "$1")"
cd "$dir" || exit 1
export XDG_CACHE_HOME="$dir/cache" XDG_CONFIG_HOME="$dir/settings" GRADMILL_THREADS=1

ends() { # CODE TEXT COMMAND...
    wanted=$1 text=$2 code=0
    shift 2
    "$@" >said.txt 2>&1 || code=$?
    { [ $code -eq "$wanted" ] && tr -s '\n ' ' ' <said.txt | grep -q -e "$text"; } ||
        fail "$* ended with $code: $(cat said.txt)"
}

cp -r "$stored" export
sed -i 's/"steps": 8/"steps": 12, "shards": 2, "eval_every": 6, "eval_batches": 1/; s/"batch": 48/"batch": 16/' export/job.json
sed 's/"\([a-z_]*\.\(json\|npy\|safetensors\)\)"/"export\/\1"/' export/job.json >job.json
train_alone job

start up up --listen "$address"
until_true grep -q 'gradmill submit' up.log
start member worker --join "$(grep ' invitation .* gradmill worker' up.log | tail -n 1 | cut -d "'" -f 2)" --dir member
until_true grep -q 'no task' member.log
ends 0 "params  *$alone" "$gradmill" submit export/job.json --out pooled
grep -q 'Less than 0.1 % of the work is beyond the reach of audits' pooled/README.md ||
    fail "the model card does not say what audits reach"
cmp pooled/model.safetensors alone-job/model.safetensors || fail "the pool gives another file"
cmp pooled/config.json export/graph.json || fail "the result lacks its graph"
grep -q 'Tagger' pooled/README.md || fail "the model card does not name the model"
ends 3 'is missing.*load_into' "$gradmill" train job.json --set model.weights=pooled/model.safetensors --out second
ends 4 'has a model already' "$gradmill" submit export/job.json --out export
ends 4 'has the starting weights' "$gradmill" fetch tagger --out export
ends 3 'would spoil' "$gradmill" submit "$stored/../regressor/job.json" --set precision=bf16 --dry-run
cmp export/model.safetensors "$stored/model.safetensors" || fail "a result has replaced the starting weights"
finish TERM member
finish TERM up

export XDG_CACHE_HOME="$dir/stranger" XDG_CONFIG_HOME="$dir/stranger"
ends 0 Reproduced "$gradmill" verify pooled --input folder=export --replay all
ends 0 Reproduced "$gradmill" verify alone-job --input folder=export --input y="$stored/y.npy" --replay all
ends 7 'validation_y.* another digest' "$gradmill" verify pooled --input folder=export --input validation_y=export/y.npy
sed -i 's/\[0\.25\]/[0.26]/' export/graph.json
ends 7 'config.* another digest' "$gradmill" verify pooled --input folder=export
cp "$stored/graph.json" export

port_draw
broker_start
worker_start house
honest_start() { [ -e a.pid ] || worker_start a --level scalar; }
after_ban=honest_start
liar_convict scaled "shards beside a liar" job_submit job
finish TERM a
finish TERM house
finish TERM broker

broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
operate members add "$(key_hex a)" --vouch >/dev/null || fail "the only worker is not vouched for"
job_until job grep -q ': ran [0-9]* step' a.log
[ "$(job_number rejected)" -eq 0 ] || fail "an honest segment was rejected"

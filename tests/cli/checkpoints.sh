#!/bin/sh
# Tests checkpoints and early stopping with a model that overfits random letters, so that an early
# step has the best validation loss: checkpoints.sh GRADMILL
set -eu
. tests/cli/lib.sh

awk 'BEGIN { for (i = 0; i < 500; i++) { x = (x * 75 + 74) % 65537; printf "%c", 97 + x % 6 } }' >text.txt
job_write job 200 ', "eval_every": 10'
sed -i 's/"lr": 0.003/"lr": 0.03/; s/"validation": 0.1/"validation": 0.2/' job.json
folders() { (cd "$1" && find . -mindepth 1 -maxdepth 1 -type d | sort | sed 's,^\./,,' | tr '\n' ' '); }
inode() { stat -c %i "$1/model.safetensors"; }

want=$(params job.json plain)
best=$(json best_step trained.txt)
lowest=$(sed -n 's/{"step":\([1-9][0-9]*\),"loss_validation":\(.*\)}/\2 \1/p' plain/log.jsonl | sort -n | head -n 1)
{ [ "$best" = "${lowest#* }" ] && [ "$best" -lt 150 ]; } || fail "the best step is $best, but the log has $lowest"
[ "$(folders plain)" = "best runs " ] || fail "it has left $(folders plain)"
[ "$(json step plain/best/checkpoint.json)" = "$best" ] || fail "best/ is of another step"
grep -q '^{"step":7,"loss":[0-9.]*,"learning_rate":0\.0[0-9]*,"grad_norm":[0-9.]*,"tokens_per_s":[0-9]' plain/log.jsonl ||
    fail "the log lacks figures: $(sed -n 8p plain/log.jsonl)"
expect 0 . generate plain/best --prompt ab --tokens 3

# Saving checkpoints must not change the result, and two checkpoints of one step share their weights
# file.
expect 0 "^best  *step $best was better, with a validation loss of [0-9.]*: all/best" \
    train job.json --out all --set train.save_every=10 --keep-checkpoints 100
grep -q '^loss .*, validation [0-9]' said.txt || fail "the validation loss is not said"
cmp all/model.safetensors plain/model.safetensors
cmp "all/checkpoint-$best/model.safetensors" plain/best/model.safetensors
[ "$(inode all/best)" = "$(inode "all/checkpoint-$best")" ] || fail "the best weights are there twice"
[ "$(inode all)" = "$(inode all/checkpoint-200)" ] || fail "the last weights are there twice"
params job.json half --set train.save_every=50 --keep-checkpoints 2 --half >/dev/null
[ "$(folders half)" = "best checkpoint-150 checkpoint-200 runs " ] || fail "it has left $(folders half)"
[ "$(inode half)" = "$(inode half/checkpoint-200)" ] || fail "the last halved weights are there twice"
grep -q bfloat16 half/best/config.json || fail "--half does not reach best/"
[ "$(params job.json none --set train.save_every=50 --keep-checkpoints 0)" = "$want" ] || fail "other weights"
[ "$(folders none)" = "runs " ] || fail "it has left $(folders none)"

# Early stopping ends in the weights that the whole job has at that step.
expect 0 'stopped early, after step' train job.json --out early --set train.early_stopping=3
last=$(sed -n 's/.*stopped early, after step \([0-9]*\) of 200.*/\1/p' said.txt)
[ "$last" = $(($(json step early/best/checkpoint.json) + 30)) ] || fail "it has stopped after step $last"
cmp early/model.safetensors "all/checkpoint-$last/model.safetensors"
expect 3 'early_stopping needs validation data' train job.json --out no --set train.early_stopping=3 --set data.validation=0

# The best step and the early-stopping patience must survive Ctrl-C and kill -9. The pipe holds only
# some 600 steps of output, so the run cannot end before the signals.
job_write long 3000 ', "eval_every": 10, "early_stopping": 160, "save_every": 500'
sed -i 's/"lr": 0.003/"lr": 0.03/; s/"validation": 0.1/"validation": 0.2/' long.json
stop_at() { # STEP SIGNAL
    mkfifo steps
    "$gradmill" train long.json --json --resume --out stopped >steps 2>err.txt &
    exec 3<steps
    rm steps
    while read -r line <&3 && at=${line#*'"step":'} && [ "${at%%,*}" -lt "$1" ]; do :; done
    kill -s "$2" $!
    cat <&3 >/dev/null
    wait $! || true
}
want=$(params long.json whole)
grep -q '"stopped_early":true' trained.txt || fail "the long job does not stop"
stop_at 60 INT
model=$(sed -n 's/.*--resume continues from there, and \(.*\) loads as a model/\1/p' err.txt)
expect 0 . generate "$model" --prompt ab --tokens 3
stop_at $((${model##*-} + 1)) KILL
[ "$(params long.json stopped --resume)" = "$want" ] || fail "a resumed run ends in other weights"
cmp whole/best/model.safetensors stopped/best/model.safetensors
same_log whole stopped || fail "a resumed run has another log"

# Folders that are not our checkpoints must never be overwritten or removed.
mkdir -p taken/best other/checkpoint-1
expect 4 'taken/best: exists, and is not a checkpoint' train job.json --out taken
expect 4 'checkpoint-1: exists, and is not a checkpoint' train job.json --out other --set train.save_every=50
cp -R all/checkpoint-10 none/
rm none/model.safetensors
params job.json none --resume --set train.save_every=100 --keep-checkpoints 1 >/dev/null
[ "$(folders none)" = "best checkpoint-10 checkpoint-200 runs " ] || fail "it has left $(folders none)"

#!/bin/sh
# A stopped `train --ssh` run reports that it is stopped, and `cancel` finishes it as the train
# command would have: a model in the requested format, and for a sweep its table and a record from
# which it can be repeated.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write first 2 1 0 2
train_alone first
job_write job 1000000 1 0 2
sed -i 's/"seed": 3,/& "eval_every": 20, "save_every": 50,/' job.json
cp -r alone-first base
cat >lora.json <<END
{ "version": 1, "name": "lora", "model": { "base": "./base" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 1000000, "batch": 2, "seq": 16, "save_every": 50, "optimizer": { "name": "adamw", "lr": 0.01 },
             "schedule": { "name": "constant" } } }
END
host_make box
host_own box
host_boot box

# stopped TEXT ARGUMENTS: trains on the host until the command prints TEXT, and then stops it.
stopped() {
    awaited=$1
    shift
    start said train "$@" --vouch --ssh box --json
    until_true is_saying "$awaited"
    kill -USR1 "$(pid_of said)"
    said_wait
    [ "$code" = 75 ] || fail "SIGUSR1 has ended it with $code"
}

step_of() { $inside "$gradmill" status "$1" --json 2>/dev/null | sed -n 's/.*"step":\([0-9]*\),.*/\1/p'; }

# ---- a local run ----
ends 75 'stopped after step' train job.json --out local --for 1ms
ends 4 'the run is stopped.*no result yet' verify local
ends 4 'the run is stopped.*no result yet' verify local --replay all

# ---- the status ----
stopped '"step":[1-9][0-9]' lora.json --out lora
ends 0 '(waits for its train command)' status lora
! grep 'predate\|MiB' last.log || fail "a stopped run is said to wait for other workers"

# ---- the result's format ----
# `cancel` uses the last train command's options, and keeps the checkpoints of an earlier stop.
earlier=$(step_of lora)
stopped '"step":[1-9][0-9]' lora.json --out lora --merge --half
step=$(step_of lora)
ends 0 'weights lora$' cancel lora
"$gradmill" train lora.json --set "train.steps=$step" --merge --half --out merged >/dev/null 2>&1
cmp merged/model.safetensors lora/model.safetensors || fail "cancel has not applied --merge and --half"
[ -d "lora/checkpoint-$earlier" ] || fail "the checkpoint of an earlier stop is removed"

stopped '"step":[1-9][0-9]' lora.json --out baseless --merge
rm -r base
ends 0 'only the adapter.*gradmill merge baseless' cancel baseless
[ -f baseless/adapter_model.safetensors ] || fail "a run whose base is gone has no adapter"

# ---- a sweep ----
set -- job.json --out runs --sweep train.steps=30,1000000,40
stopped '"ended":1,"step":[0-9]\{3\}' "$@"
ends 0 '(waits for its train command)' status runs
! grep 'predate\|MiB' last.log || fail "a stopped sweep is said to wait for other workers"
ends 0 ' 1  steps-30  *done  *30 ' cancel runs
says 'steps-1000000  *cancelled  *[1-9]'
grep -q 'steps-1000000' runs/sweep.html || fail "a cancelled sweep has no page"
! grep -q '"state":"running"' runs/sweep.json || fail "the record of a cancelled sweep has a running job"
ends 4 'is a sweep' verify runs
cksum runs/steps-30/model.safetensors runs/steps-1000000/model.safetensors >before.txt
ends 9 'did not end well; steps-1000000: the job is cancelled' train "$@" --vouch --ssh box
says 'steps-40  *done  *40 '
cksum runs/steps-30/model.safetensors runs/steps-1000000/model.safetensors | cmp - before.txt ||
    fail "the repeated sweep has replaced a model"
[ -z "$(find runs* -name submission.txt -o -name pool)" ] || fail "the repeated sweep has left its pool"
until_true is_clean box
[ -z "$(ip netns pids laptop)" ] || fail "processes are left on the laptop"

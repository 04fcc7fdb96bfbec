#!/bin/sh
# tools.sh GRADMILL TOOL_HOST [FAKE-FOLDER]: tests GRPO with tools that a C program supplies, on the
# CPU and on two GPUs of the fake CUDA driver.
set -eu
. tests/cli/lib.sh
host=$2 fake=${3:-} devices=cpu
tar -xJf "$sources/tests/stored/tools1.txz"

run() {
    "$host" "$@" set=objective.record=null set=train.shards=4
}

run right out=cpu device=cpu threads=1 >cpu.txt || fail "$(cat cpu.txt)"
grep -q 'after [1-9][0-9]* calls' cpu.txt || fail "no tool was called"
grep -q '^[0-9.]* calls in the evaluation' cpu.txt || fail "the evaluation had no tools"
grep -q '"content":"9� [0-3] [0-9]* 2","failed":false' cpu.private/rollouts.jsonl || fail "a call was described wrongly"
[ "$(params job.json again --set objective.record=cpu.private/rollouts.jsonl --set train.shards=4)" = "$(sed 's/ .*//;q' cpu.txt)" ] ||
    fail "the record gives other weights"

if [ -n "$fake" ]; then
    export LD_LIBRARY_PATH="$fake" GM_FAKE_CUDA_DEVICES=2
    unset CUDA_VISIBLE_DEVICES
    devices=cuda:0,cuda:1
    run right out=cards device=$devices >cards.txt || fail "$(cat cards.txt)"
    cmp cpu.txt cards.txt || fail "two cards give other weights"
    cmp cpu.private/rollouts.jsonl cards.private/rollouts.jsonl || fail "two cards give other episodes"
fi
run fails out=failed device=$devices | grep -q 'runs the tools has failed' || fail "a failure was ignored"
run forgets out=forgot device=$devices | grep -q 'has set no result for call' || fail "a result was made up"

#!/bin/sh
# record.sh GRADMILL DEVICE: on this device, GRPO from stored rollouts must give its known hash, and
# a file of prompts must get the same answers as on the CPU.
set -eu
. tests/cli/lib.sh
device=$2
stored=$sources/tests/stored/rollouts1

[ "$(params "$stored/job.json" counted --device "$device" --set objective.record=rollouts.jsonl)" = "$(cat "$stored/params")" ] ||
    fail "the stored record gives other weights"
cmp counted.private/rollouts.jsonl "$stored/rollouts.jsonl" || fail "the record is written differently"
tar -xJf "$sources/tests/stored/tools1.txz"
[ "$(params job.json episodes --device "$device")" = "$(cat params)" ] ||
    fail "the stored record with tools gives other weights"
cmp episodes.private/rollouts.jsonl rollouts.jsonl || fail "the record with tools is written differently"
expect 4 'step 3: .*has no further steps; --resume' train "$stored/job.json" --out longer --set objective.record=rollouts.jsonl --set train.steps=3
expect 2 'GRPO needs rewards' train "$stored/job.json" --out unrewarded
expect 3 'gets its rewards while it runs' grad "$stored/job.json" --out gradients.safetensors
expect 2 '--answers needs --prompts' generate counted --prompt-tokens 1 --answers 2

# Also test an adapter on a quantized base, trained enough to change the answers.
printf '\1\0\2\0\3\0\4\0\5\0\6\0\7\0\10\0\11\0' >tokens.bin
cat >adapter.json <<END
{"version": 1, "name": "adapter", "model": {"base": "counted", "quantize": "nf4"}, "adapter": {"rank": 2},
 "data": {"kind": "tokens", "path": "tokens.bin", "validation": 0},
 "train": {"steps": 2, "batch": 1, "seq": 8, "optimizer": {"lr": 0.05}}}
END
params adapter.json adapter --device cpu >/dev/null
printf '{"prompt": [1, 2, 3, 4, 5, 6, 7]}\n{"input_ids": [9]}\n' >prompts.jsonl
for model in counted adapter; do
    for precision in f32 bf16 tensor25/2; do
        set -- generate $model --prompts prompts.jsonl --answers 3 --tokens 4 --precision $precision
        "$gradmill" "$@" --device cpu --threads 1 --level reference >"$model.jsonl" || fail "$*"
        expect 0 '^6 answers in' "$@" --device "$device" --out answers.jsonl --overwrite
        cmp "$model.jsonl" answers.jsonl || fail "$device gives other answers: $*"
    done
done
! cmp -s counted.jsonl adapter.jsonl || fail "the adapter changes nothing"

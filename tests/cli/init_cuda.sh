#!/bin/sh
# Tests that `init` chooses the bf16 profile that is native to a GPU, only suggests int8, and adds
# shards for identical GPUs: init_cuda.sh GRADMILL FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("base"); tiny_chat.job()'
GM_FAKE_CUDA_CAPABILITY=86 expect 0 'profile  *tensor24/2' init base data.jsonl --out ampere.json
! grep int8 said.txt || fail "int8 is named beside native bf16"
GM_FAKE_CUDA_CAPABILITY=75 expect 0 'precision  *f32, .*"int8/2" would be about 3.3 times as fast' init base data.jsonl --out turing.json

# Each of several identical GPUs gets a shard, unless the batch would have to grow because every
# shard needs room for the longest sample.
export GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_DEVICES=4 GM_FAKE_CUDA_ALIKE=1
for _ in $(seq 20); do cat data.jsonl; done >many.jsonl
expect 0 'shards  *4, so that 4 cards can share each step' init base many.jsonl --out four.json
grep -q '"shards": 4' four.json || fail "the shards are not in the file"
expect 0 'shards  *2, because .*train.batch=4 would use all 4 cards' init base many.jsonl --out two.json --set train.batch=2
! grep 'forces larger steps' said.txt || fail "the steps have more samples"
expect 0 'shards  *4, so that' init base many.jsonl --out advised.json --set train.batch=4

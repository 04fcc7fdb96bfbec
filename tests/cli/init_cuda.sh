#!/bin/sh
# init takes the bf16 that is native to a GPU, and only names int8: init_cuda.sh GRADMILL FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("base"); tiny_chat.job()'
GM_FAKE_CUDA_CAPABILITY=86 expect 0 'profile  *tensor24/2' init base data.jsonl --out ampere.json
! grep int8 said.txt || fail "int8 is named beside native bf16"
GM_FAKE_CUDA_CAPABILITY=75 expect 0 'precision  *f32, .*"int8" would be much faster' init base data.jsonl --out turing.json

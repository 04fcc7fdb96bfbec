#!/bin/sh
# Every command that computes must say why a GPU is not used. The GPU comes from the fake CUDA
# driver (tests/backends/cuda/fake): unused_gpu.sh GRADMILL FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=61
unset CUDA_VISIBLE_DEVICES CUDA_DEVICE_ORDER
cuda_kernels_need
job_write job 1
expected=$(params job.json model --device cpu)
PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("base")'
head -n 8 "$sources/examples/chat/chats.jsonl" >chats.jsonl

each_says() { # PATTERN OPTION...
    wanted=$1
    shift
    rm -f made.json gradients
    expect 0 "$wanted" init base chats.jsonl --out made.json "$@"
    expect 0 "$wanted" train job.json --out trained --overwrite "$@"
    expect 0 "$wanted" generate model --prompt 12 --tokens 2 "$@"
    expect 0 "$wanted" grad job.json --out gradients "$@"
}

each_says 'cuda:0, .* stays idle: --device cuda:0 uses it (.*CPU.*)' --threads 1
expect 0 'stays idle' demo --steps 4 --workers 1
tr -s ' \n' ' ' <said.txt | grep -qF "$gradmill demo --device cuda:0 uses it" || fail "the demo names no command for the card"

export GM_FAKE_CUDA_INIT_CODE=803
each_says 'the driver does not start: CUDA_ERROR_SYSTEM_DRIVER_MISMATCH'
expect 0 DRIVER_MISMATCH selftest --only relu
expect 0 DRIVER_MISMATCH train job.json --dry-run --device all
expect 0 '' train job.json --dry-run --device cpu
! grep -i cuda said.txt || fail "a user who has chosen the CPU is told of the GPU"
unset GM_FAKE_CUDA_INIT_CODE

# The fake driver's fastest GPU, Fake 0, has the last PCI address, and so is cuda:1.
GM_FAKE_CUDA_DEVICES=2 expect 0 'on cuda:1, Fake 0' train job.json --dry-run
grep -q 'cuda:0, Fake 1.* stays idle' said.txt || fail "the other card is not named"

for kernel in hash_chunks_tree hash_parents_tree hash_band_chunks hash_parents matmul_32_nt matmul_64_tn matmul_128_nn \
    attention_tile_grad_kv_128; do
    GM_FAKE_CUDA_WRONG=gm_k_$kernel expect 0 'is not used: .*start-up test of.*the CPU takes its place' \
        train job.json --out trained --overwrite
    grep -q "$expected" said.txt || fail "$kernel: the CPU has given another hash"
done
GM_FAKE_CUDA_CAPABILITY=75 GM_FAKE_CUDA_WRONG=gm_k_tensor_map_hashes expect 0 'on cuda:0, .*int8/1' train job.json --dry-run

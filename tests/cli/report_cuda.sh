#!/bin/sh
# Tests `selftest --report` on the fake CUDA driver (tests/backends/cuda/fake): report_cuda.sh GRADMILL
# FAKE-FOLDER faults|whole
set -eu
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

# holds EXPRESSION: asserts a Python expression about the report `r` and its first device `d`.
holds() {
    python3 -c "
import json
r = json.load(open('report.json'))
d = (r['devices'] + [None])[0]
assert $1" || { cat said.txt; fail "not true of the report: $1"; }
}

if [ "$3" = whole ]; then
    # Emulating all kernels would take over ten minutes. Kernels that do nothing still show that
    # each one is launched.
    capabilities="75 89 90"
    [ -z "${GM_TRIALS:-}" ] || capabilities=90 # Hopper has every kernel
    for capability in $capabilities; do
        GM_FAKE_CUDA_CAPABILITY=$capability GM_FAKE_CUDA_IDLE=1 expect 5 'checks have failed' selftest --report report.json
        holds "len(d['kernels']) > 150 and 'not run' not in {k['verdict'] for k in d['kernels'].values()}"
    done
    holds "{(s['profile'], s['traced']) for s in d['times']['steps'] if s['kernels']} == {
        ('tensor25/2', True), ('tensor25/2', False), ('exact-f32/1', True), ('exact-f32/1', False), ('fast/1', False),
        ('int8/1', True), ('int8/1', False)}"
    holds "all(d['times'][part]['kernels'] for part in ('experts', 'update', 'prefill', 'decoding'))"
    holds "d['times']['graphs']['replays'] > 0"
    exit 0
fi

# A report in which nothing ran must not pass.
GM_FAKE_CUDA_DEVICES=0 expect 5 'no GPU was found' selftest --report report.json
holds "not r['passed'] and r['version'] and r['devices'] == []"
export GM_FAKE_CUDA_CAPABILITY=75
expect 0 'these cases have passed' selftest --report report.json --only relu
expect 5 'no case ran' selftest --report report.json --only fusions --level plain
expect 0 'all well' selftest --only bands --device cpu
expect 5 'FAILS' selftest --only fusions --device cuda:0 --profile tensor24/2
echo precious >other.json
expect 4 'other.json: exists already, and Gradmill did not write it' selftest --report other.json --only relu
GM_FAKE_CUDA_FAIL_LAUNCH=5 expect 5 'start-up test cannot be run' selftest --report report.json --only relu

# Tensor cores that fail their start-up test must fail the report, although training would fall back
# to emulating them.
GM_FAKE_CUDA_CAPABILITY=89 GM_FAKE_CUDA_TENSOR_BITS_OFF=1 expect 5 'FAILED: cuda:0: .*tensor24' \
    selftest --report report.json --only relu

# Cases under the profile fast/1 are compared within a tolerance, which correct kernels must meet.
GM_FAKE_CUDA_CAPABILITY=89 expect 0 'these cases have passed' selftest --report report.json --only gpt2

# Inject one fault in each family of kernels, and check that the report names the kernel.
while read -r capability kernel cases; do
    GM_FAKE_CUDA_CAPABILITY=$capability GM_FAKE_CUDA_WRONG=gm_k_$kernel \
        expect 5 "kernel gm_k_$kernel: " selftest --report report.json --only "$cases"
    holds "d['kernels']['gm_k_$kernel']['verdict'] == 'failed' and '--seed 1' in d['kernels']['gm_k_$kernel']['failure']"
    echo "named: $kernel"
done <<END
75 gelu_fours gelu
75 matmul_64_nn matmul
75 conv_64 conv2d
75 attention_tile_64 attention
75 rmsnorm_lanes rmsnorm
75 cross_entropy_lanes cross_entropy
75 embedding_grad embedding_grad
75 delta_rule delta_rule
75 adamw_fours adamw
75 hash_chunks_tree mlp
75 row_losses bands
75 cached_tile_values decoding
75 cached_values decoding
89 tensor_cached_scores decoding
75 cached_scores_tc decoding
75 int8_codes_tile matmul
75 int8_matmul_dots fusions
75 tensor_int8_128 fusions
75 tensor_thin fusions
75 tensor_norm_codes fusions
89 tensor_matmul_128x64 fusions
89 tensor_matmul_128 fusions
89 tensor_attention_grad_q_128 fusions
89 tensor_map_hashes fusions
89 tensor_weights fusions
90 tensor_matmul_warpgroups fusions
END

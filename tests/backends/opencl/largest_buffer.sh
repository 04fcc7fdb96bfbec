#!/bin/sh
# A job's memory plan must respect the OpenCL driver's maximum buffer size, and the job must be
# refused up front if no plan can. With 1 GiB of memory, PoCL allows buffers of 256 MiB. Nothing is
# trained.
#
#   largest_buffer.sh GRADMILL
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export POCL_MEMORY_LIMIT=1 OCL_ICD_VENDORS=pocl.icd
"$gradmill" devices --no-test | grep -q '^opencl:0' || { echo "SKIPPED: PoCL is missing" && exit 77; }

model_write() { # LAYERS INTERMEDIATE-SIZE
    echo "{\"model_type\": \"llama\", \"num_hidden_layers\": $1, \"num_attention_heads\": 2, \"hidden_size\": 128,
        \"intermediate_size\": $2, \"max_position_embeddings\": 512, \"vocab_size\": 256}" >config.json
}
model_write 12 512
job_write job 1
set -- train job.json --dry-run --device opencl --set train.seq=512 --set train.shards=1 --set data.validation=0

# The activations fit the device's memory, but only with recomputation do they fit one buffer.
expect 0 'activations are recomputed' "$@"
grep -q 'intermediate values \(1[0-9][0-9]\|2[0-4][0-9]\|25[0-6]\)\(\.[0-9]*\)\{0,1\} MiB' said.txt || fail "$(cat said.txt)"
expect 0 'intermediate values' "$@" --set train.batch=1
! grep 'recomputed' said.txt || fail "a job that fits one buffer recomputes"

# The memory would hold one layer's activations, but no buffer does.
model_write 1 2048
expect '[1-9]' 'needs a buffer of .*driver allows 256.*"shards": [2-9]' "$@" --set train.batch=24

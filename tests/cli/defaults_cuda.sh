#!/bin/sh
# Tests the default behaviour on a machine with a GPU, using the fake CUDA driver (tests/backends/cuda/fake):
# defaults_cuda.sh GRADMILL FAKE-FOLDER LIBRARY
set -eu
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=75
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

said() {
    grep -q -e "$1" said.txt || { cat said.txt; fail "expected \"$1\""; }
}
unsaid() {
    ! grep -q -e "$1" said.txt || { cat said.txt; fail "not expected: \"$1\""; }
}

job_write job 1
expected=$(params job.json cpu --device cpu)
expect 0 "$expected" train job.json --out gpu
said 'on cuda:0, '
expect 0 'on cuda:0, ' generate gpu --prompt 12 --tokens 2
expect 0 "$expected" train job.json --out threads --threads 1
said 'cuda:0, .* stays idle: --device cuda:0 uses it'
sed 's|"name": "job",|& "profile": "fast/1",|' job.json >fast.json
expect 0 '' train fast.json --out fast
said 'cuda:0, .* stays idle: --device cuda:0 uses it'

expect 4 nothing generate nothing --prompt 12

# If the GPU cannot run the job, the user is told why.
GM_FAKE_CUDA_VERSION=11000 expect 0 'the driver serves CUDA 11.0' train job.json --dry-run
GM_FAKE_CUDA_FAIL_LAUNCH=5 expect 0 "$expected" train job.json --out lost
said 'is not used: .*start-up test.*; the CPU takes its place'
sed 's/"n_embd": 18/"n_embd": 2048/' config.json >wide-config.json
sed 's/config.json/wide-config.json/' job.json >wide.json
export GM_FAKE_CUDA_MEMORY=2147483648 GM_FAKE_CUDA_SPILLS=1
expect 0 'on cuda:0, ' train wide.json --dry-run
GM_FAKE_CUDA_OCCUPIED=2000000000 expect 0 'is not used: the job needs .* free; the CPU takes its place' \
    train wide.json --dry-run

sed 's/"n_embd": 18/"n_embd": 512/' config.json >wide-config.json
expect 0 '' train wide.json --out wide --device cpu
GM_FAKE_CUDA_OCCUPIED=2140000000 expect 0 'is not used: .*the CPU takes its place' \
    generate wide --prompt 12 --tokens 2
# Allowing host memory must never raise the minimum device memory, although plans that offload
# cannot fuse operations.
mkdir llama
echo '{"model_type": "llama", "vocab_size": 3001, "hidden_size": 32, "intermediate_size": 160, "num_hidden_layers": 3,
  "num_attention_heads": 2, "num_key_value_heads": 1, "head_dim": 16, "max_position_embeddings": 512, "tie_word_embeddings": true}' >llama/config.json
head -c 40000 /dev/zero >tokens.bin
echo '{"version": 1, "name": "least", "model": {"base": "llama"}, "precision": "int8", "data": {"kind": "tokens", "path": "tokens.bin", "validation": 0},
  "adapter": {"rank": 4, "modules": ["q_proj", "down_proj", "embed_tokens", "lm_head"]},
  "train": {"steps": 1, "batch": 4, "seq": 275, "shards": 1}}' >least.json
least() {
    "$gradmill" train least.json --dry-run --json --device cuda:0 --host-memory "$1" >least.txt || fail "no dry run"
    json least_bytes least.txt
}
[ "$(least 1GiB)" -le "$(least 0)" ] || fail "with host memory it needs $(least 1GiB) bytes, and without $(least 0)"
expect 0 '' train least.json --dry-run --device cuda:0 --host-memory 1GiB --memory "$(least 1GiB)"

# If a device has to emulate bf16, the warning gives the slowdown and the remedy.
sed 's|"name": "job",|& "precision": "bf16",|' job.json >bf16.json
expect 0 '25 to 60 times' train bf16.json --dry-run --json
said '"precision": "f32" is fast there'
expect 0 'a CPU 5 to 9 times' train bf16.json --dry-run --json --device cpu
GM_FAKE_CUDA_CAPABILITY=89 expect 0 '' train bf16.json --dry-run
unsaid emulate

# The Python package prints the same messages by default.
in_python() { # STATEMENTS
    PYTHONPATH=$sources/python GRADMILL_LIBRARY=$library python3 -B -c "import gradmill; $1" >said.txt 2>&1 ||
        { cat said.txt; fail "$1"; }
}
library=$3
in_python 'print(gradmill.train("job.json", out="python").params)'
said "$expected"
said 'on cuda:0, .*device="cpu" takes'
in_python 'gradmill.Model("python", threads=1); gradmill.dry_run("bf16.json")'
said 'stays idle: device="cuda:0" uses it'
said '25 to 60 times'
GM_FAKE_CUDA_FAIL_LAUNCH=5 in_python 'gradmill.Model("python")'
said 'is not used: .*the CPU takes its place'
GM_FAKE_CUDA_INIT_CODE=803 in_python 'gradmill.dry_run("job.json", device="all")'
said 'the driver does not start'

# worker_until PATTERN OPTION...: runs a worker until it prints PATTERN, and saves that output in
# said.txt.
worker_until() {
    pattern=$1
    shift
    "$gradmill" worker --key worker.key --broker "tcp://127.0.0.1:$port" --broker-key broker.key.pub "$@" >lines 2>&1 &
    timeout 60 sed "/$pattern/q" lines >said.txt || true
    kill $! || true
    wait $! || true
    said "$pattern"
}
expect 0 . key new worker.key
expect 0 . key new broker.key
"$gradmill" broker --open --key broker.key --house worker.key.pub --listen tcp://127.0.0.1:0 --dir broker >broker.log 2>&1 &
broker=$!
trap 'kill $broker 2>/dev/null; wait; rm -rf "$folder"' EXIT
until port=$(sed -n 's/^broker .* at tcp:.*:\([0-9]*\)$/\1/p' broker.log | head -n 1) && [ "$port" ]; do
    kill -0 $broker 2>/dev/null || { cat broker.log; fail "the broker does not start"; }
done
mkfifo lines
worker_until 'cuda:0, .* stays idle: --device cuda:0 lends it' --threads 1
said 'it may keep up to .* of models and data in'

# `submit` must also warn of emulation on a trusted worker's GPU, although no listing shows that
# GPU.
set -- --key worker.key --broker "tcp://127.0.0.1:$port" --broker-key broker.key.pub
"$gradmill" worker "$@" --device cuda:0 >worker.log 2>&1 &
for _ in $(seq 600); do
    expect 0 . submit bf16.json --dry-run "$@"
    ! grep -q emulate said.txt || break
    sleep 0.2
done
kill $!
wait $! || true
said 'at the broker would emulate.*25 to 60 times.*"precision": "f32"'

GM_FAKE_CUDA_PINNABLE=300000000 worker_until 'cuda:0 can pin only' --device cuda:0 --host-memory 1GiB

#!/bin/sh
# Tests --ssh hosts with the fake CUDA driver. `init` writes a job for their GPUs, which must train
# it to the same weights as the CPU.
#
#   test_gpu.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
tests=$(realpath "$(dirname "$0")/..")
driver=$(realpath "${2%/*}")
hosts_open "$@"
cp -R "$driver" cuda
base_make "$tests/e2e"
sed 's/.*/{"text": "&"}/' text.txt | head -n 16 >texts.jsonl

# The host sets GRADMILL_THREADS, which must not reach a worker that uses only GPUs, since it would
# refuse it.
card="SetEnv GRADMILL_THREADS=1 LD_LIBRARY_PATH=$dir/cuda GM_FAKE_CUDA_CAPABILITY=89"
host_make gpu "$card"
host_own gpu
host_boot gpu

ends 0 'for gradmill train --ssh' init base texts.jsonl --ssh gpu --set train.steps=3
says 'gpu: [0-9] GPU.*Fake'
grep -q 'tensor24\|bf16' job.json || fail "the job is not for tensor cores: $(cat job.json)"
until_true is_clean gpu

ends 0 'device' train job.json --vouch --ssh gpu --dry-run
train_alone job
laptop train job.json --vouch --ssh gpu --out model
[ "$code" = 0 ] || fail "the job has ended with $code"
says "params  $alone"
says 'vouched key'

host_make shared "$card GM_FAKE_CUDA_DEVICES=2"
host_own shared
host_boot shared
# On a shared server the worker takes only the named GPU, and --threads applies only to hosts that
# use their CPU.
start up up --ssh shared --device cuda:1 --threads 2 --listen tcp://127.0.0.1:7700
until_true grep -q 'has arrived' up.log
grep -q 'shared: 1 GPU: ' up.log || fail "other cards are counted"
[ "$(worker_has shared cmdline | sed -n '/^--device$/{n;p}')" = cuda:1 ] || fail "--device has not reached the worker"
finish TERM up

host_make broken "$card GM_FAKE_CUDA_WRONG=gm_k_matmul_32_nt"
host_own broken
host_boot broken
ends 5 'broken: its GPU does not work' train job.json --vouch --ssh broken --out wrong

#!/bin/sh
# A large job with the bf16 profile of other cards is refused by `train` on a GPU, and waits at a broker, until the job
# allows emulation. A small one is emulated. The stand-in's kernels would take hours, so the large job never runs.
#
#   test_emulation.sh GRADMILL FAKE-DRIVER
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
export GM_FAKE_CUDA_CAPABILITY=70 OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
driver=$(realpath "${2%/*}") segments=always
if LD_LIBRARY_PATH=$driver "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi
on_gpu() { LD_LIBRARY_PATH=$driver "$gradmill" "$@" --device cuda >said.txt 2>&1; }
said() { tr -s '\n ' ' ' <said.txt | grep -q -e "$1" || fail "expected \"$1\": $(cat said.txt)"; }
job_write small 1 1 0 2
job_write large 2 126 0 2016
cd "$dir" || exit 1
sed -i 's,exact-f32/1,tensor25/2,' small.json large.json
sed 's/"n_embd": 16/"n_embd": 1024/' config.json >wide.json
sed -i 's/config.json/wide.json/' large.json

on_gpu train small.json --out small || fail "a small job is not emulated: $(cat said.txt)"
code=0
on_gpu train large.json --out large || code=$?
[ $code = 3 ] || fail "train has ended with $code"
said 'would emulate tensor25/2.*"exact-f32/1" is fast there.*allow=emulation'
on_gpu train large.json --out allowed --set allow=emulation --memory 8MiB && fail "the job fits no such memory"
said 'does not fit'

broker_start
worker_start house --no-segments --memory 64MiB
LD_LIBRARY_PATH=$driver GM_FAKE_CUDA_CAPABILITY=86 worker_start card --device cuda
until_true grep -q 'no task' card.log
ask submit large.json --dry-run >said.txt 2>&1
said '1 GPU is left out.*Hopper or Blackwell'
job=$(ask submit large.json --json 2>said.txt | text_field job)
said 'waits for Hopper or Blackwell'
finish TERM broker
broker_start
until_true job_says 'waits for Hopper or Blackwell.*1 connected GPU would emulate'
! has_tokens card lease || fail "the card has taken the job"
ask submit large.json --set name=allowed --set allow=emulation >said.txt 2>&1 || fail "the second job is refused"
! grep -q 'Hopper' said.txt || fail "a job that allows emulation waits for other cards: $(cat said.txt)"

#!/bin/sh
# Tests training on several GPUs of the fake CUDA driver (tests/backends/cuda/fake): train_cuda.sh GRADMILL
# FAKE-FOLDER
set -eu
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" GM_FAKE_CUDA_DEVICES=2 OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

said() {
    grep -q -e "$1" said.txt || { cat said.txt; fail "expected \"$1\""; }
}

job_write job 4
expected=$(params job.json alone)

# "--device all" uses the GPUs. Each gets its own table in the profiler's output, and its own track
# in the trace.
expect 0 "$expected" train job.json --out all --device all --profile-out trace.json
said '^shards  [1-9][0-9]* on cuda:0, [1-9][0-9]* on cuda:1$'
said '^cuda:1:$'
grep -q '"tid":2' trace.json || fail "the trace has no second track"
same_log alone all || fail "two GPUs give other losses"

# The training state lives on a GPU, even if the CPU comes first in the list.
expect 0 '"shards":{"cuda:1":[1-9][0-9]*,"cpu":[1-9][0-9]*}}$' \
    train job.json --out mixed --device cpu,cuda:1 --json
said "$expected"

# A run that is stopped with Ctrl-C resumes on different devices.
job_write long 12
mkfifo lines
"$gradmill" train long.json --out stopped --device all --json >lines 2>said.txt &
process=$!
exec 3<lines
read -r _ <&3
kill -s INT $process
status=0
wait $process || status=$?
exec 3<&-
[ $status = 9 ] || { cat said.txt; fail "SIGINT: exit code $status"; }
[ "$(params long.json stopped --resume --device cpu,cuda:0)" = "$(params long.json whole)" ] ||
    fail "a resumed run gives other bits"

# A divergence is reported as on one device.
sed 's/"lr": 0.003, "weight_decay": 0.1/"lr": 100, "weight_decay": 1/' long.json >wild.json
expect '[1-9]' 'NaN or infinity' train wild.json --out wild-alone --json
expect "$status" "$(tail -n 1 said.txt)" train wild.json --out wild --device all --json

# Each device that is left out is named, with the reason.
sed 's/"shards": 3/"shards": 1/' job.json >one.json
expect 0 'cuda:1 is left out: a step has only 1 shard;' train one.json --dry-run --device all
GM_FAKE_CUDA_MEMORY=67108864 expect 0 'cuda:0 is left out: a shard needs .* and it has' \
    train job.json --dry-run --device all,cpu --memory 4MiB
expect 5 'the job does not fit' train job.json --dry-run --device all --memory 2KiB
said 'cuda:1 is left out: the job needs'
said 'are divided among all 2'

# If no GPU suits the job, "--device all" falls back to the CPU.
sed 's|"name": "job",|& "profile": "fast/1",|' job.json >fast.json
GM_FAKE_CUDA_CAPABILITY=75 expect 0 'on cpu, ' train fast.json --out old --device all
said 'cuda:1 is left out: it is not offered for fast/1'
GM_FAKE_CUDA_DEVICES=1 GM_FAKE_CUDA_FAIL_LAUNCH=5 expect 0 "$expected" \
    train job.json --out lost --device all
said 'cuda:0 is left out: .*start-up test cannot be run'

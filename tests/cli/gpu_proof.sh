#!/bin/sh
# scripts/gpu-proof passes on a working device, and blames the right stages for each fault.
#
#   gpu_proof.sh GRADMILL FAKE-FOLDER | opencl | speed
set -eu
# shellcheck source=tests/cli/gpu_proof_lib.sh
. tests/cli/gpu_proof_lib.sh
python=python3

proof() { # FOLDER FAILED-STAGES OPTION...
    name=$1 stages=$2 code=0
    shift 2
    "$python" tree/scripts/gpu-proof tree/bin/gradmill "$name" "$@" >said.txt 2>&1 || code=$?
    cat said.txt
    for stage in kernels hashes decoding market; do
        case $stages in *$stage*) said "^$stage  *FAILED" ;; *) said "^$stage  *passed" ;; esac
    done
    [ "$code" -eq "$((${#stages} > 0))" ] || fail "$name: the exit code is $code"
    [ "$(grep -v '^Whatever' said.txt)" = "$(cat "$name/summary.txt")" ] || fail "$name: the folder lacks the verdicts"
    [ -z "$(find "$name" -name '*.key')" ] || fail "$name: the folder has a key"
    rm -f fault
}
no_row() { # FOLDER TEXT
    ! tree/scripts/gpu-proof --table "$1" >said.txt 2>&1 || fail "$1 is in the table"
    said "$2"
}

if [ "$2" = opencl ] || [ "$2" = speed ]; then
    "$gradmill" devices --no-test | grep -q '^opencl:0' || { echo "SKIPPED: there is no OpenCL device" && exit 77; }
    [ "$2" = opencl ] || python=${GM_PYTHON:-python3}
    [ "$2" = opencl ] || "$python" -c 'import peft, bitsandbytes' || exit 77
    proof pocl '' --device opencl:0 --speed-options=--small
    said 'tensor24/2: passed, emulated'
    [ "$2" = opencl ] || { said '[0-9] tokens/s in Gradmill' && said '[0-9] tokens/s in PEFT'; }
    no_row pocl 'no result of a GPU'
    exit 0
fi

export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=89
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need
proof well ''
said 'with the seeded base and the published model$'
for line in 'exact-f32/1: passed, native' 'int8/1: passed, native' 'int8/2: passed, native' 'tensor24/2: passed, native' 'tensor25/2: passed, emulated'; do
    said "$line"
done
for worker in worker-1 worker-2 liar; do
    grep -q 'slot .*cuda' "well/market-$worker.log" || fail "$worker has had no GPU"
done
! grep 'slot .*cuda' well/market-house.log || fail "the trusted worker has had the GPU"
! tree/scripts/gpu-proof tree/bin/gradmill well 2>said.txt || fail "a folder is used twice"

! tree/scripts/gpu-proof tree/bin/gradmill unnamed --device cuda:7 2>said.txt || fail "cuda:7 is taken"
said 'cpu, cuda:0'

# A proof that is stopped keeps the logs of the demo's processes.
echo "demo mkdir \$6; echo so far >\$6/broker.log; kill -TERM \$PPID; sleep 1000" >fault
! GM_FAKE_CUDA_DEVICES=0 tree/scripts/gpu-proof tree/bin/gradmill stopped >said.txt 2>&1 || fail "it was not stopped"
[ -s stopped/market-broker.log ] || fail "the logs are lost: $(cat said.txt)"
rm fault

no_row well 'stand-in driver'
cp -R well card
sed -i 's/Fake 0/<b>A|100/; s/[.]fake//' card/devices.log
! tree/scripts/gpu-proof --table well card >said.txt || fail "the stand-in is in the table"
said '^| ?b?A?100 (sm_89) | .*CUDA 13.0 | [0-9a-z]* | [1-9][0-9]* of [0-9]*, only relu | seeded, published | passed, 5 of 5 | exact-f32/1, int8/1, int8/2, tensor24/2 | passed | passed |'
echo 'train f32 exact-f32/1 0' >card/pins.txt
no_row card 'another job'

# The start-up test does not run this kernel, which only training needs.
GM_FAKE_CUDA_WRONG=gm_k_reciprocal_count proof kernel hashes
said 'exact-f32/1: FAILED, the hash is'
[ "$(echo kernel/*.safetensors)" = kernel/seeded-gradients-f32.safetensors ] || fail "not the first gradients were kept"
# shellcheck disable=SC2016 # The program's wrapper expands it.
echo 'generate set -- "$@" --seed 5' >fault
proof answers decoding
said '0 of 16 answers'

# Tensor cores that fail are emulated, so the right hash proves nothing about them.
GM_FAKE_CUDA_TENSOR_BITS_OFF=1 proof bits kernels
said 'tensor24/2: passed, emulated'

echo 'generate kill -SEGV $$' >fault
proof crash decoding
said 'crash by SIGSEGV'

echo "selftest sleep 1000 & echo \$! >$folder/sleeper; wait" >fault
proof hang kernels --limit 90
said 'hang, stopped after 90 s'
! grep -qs '^State:.*sleeping' "/proc/$(cat sleeper)/status" || fail "the hung command's child lives on"

kill "$server"
HF_HOME=$folder/empty proof offline ''
said 'with the seeded base; the published model could not be had: exit code [1-9]; .*gradmill pull'
said ' 8 of 8 answers'

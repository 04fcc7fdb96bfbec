#!/bin/sh
# GPUs in the list and by their names, on a driver that is not there (tests/backends/cuda/fake):
# devices_cuda.sh GRADMILL FAKE-FOLDER
set -eu
. tests/cli/lib.sh
fake=$2
export LD_LIBRARY_PATH="$fake" GM_FAKE_CUDA_DEVICES=2
unset CUDA_VISIBLE_DEVICES

"$gradmill" devices --no-test >list.txt || fail "devices"
cuda_kernels_need

# Listed with all that names them, tested, and offered for both profiles.
"$gradmill" devices >list.txt || fail "devices"
grep -A 4 '^cuda:1: ' list.txt >second.txt || fail "there is no cuda:1"
grep -q '^    driver    NVIDIA ' second.txt || fail "no driver"
grep -q '^    profiles  exact-f32/1' second.txt || { cat second.txt; fail "not offered for exact-f32/1"; }
grep -q '^    int8      tensor cores$' list.txt || fail "no word on int8"
GM_FAKE_CUDA_CAPABILITY=61 "$gradmill" devices --json | grep -q '"backend":"cuda"[^}]*"int8":"\(dot product\|ordinary multiplication\)"' ||
    fail "a card without tensor cores does not say how it runs int8/1"
id=$(sed -n 's/^    id  *//p' second.txt)
pci=$(sed -n 's/^    at  *PCI \([0-9a-f:.]*\).*/\1/p' second.txt)

# One device by each of its names: the same bits as the processor's.
job_write job 1
expected=$(params job.json usual)
number=0
for name in "$id" "${id#GPU-}" "$(echo "$id" | tr 'a-z' 'A-Z')" "$(echo "$id" | cut -c 1-9)" "$pci" \
    "${pci#0000:}" "0000$pci" cuda:1; do
    number=$((number + 1))
    expect 0 "on cuda:1, " train job.json --out "by-$number" --device "$name"
    grep -q "$expected" said.txt || { cat said.txt; fail "--device $name: other bits"; }
done
expect 2 'computes on one device, not 3' grad job.json --out all.safetensors --device all
expect 4 'expected one of: cpu, cuda:0 (GPU-' train job.json --out none --device cuda:2
expect 2 'CPU, which is not among' train job.json --out none --device cuda --threads 1

# "bf16" is one profile on every card; one whose tensor cores are of the other kind says so.
sed 's|"name": "job",|& "precision": "bf16",|' job.json >bf16.json
expected=$(params bf16.json bf16)
for capability in 89 90; do
    GM_FAKE_CUDA_CAPABILITY=$capability expect 0 "$expected" train bf16.json --out "on-$capability" --device cuda:0
    hints=$(tr '\n' ' ' <said.txt | grep -c '25 to 60 times as long as f32.*"profile": "tensor25/2" is native' || true)
    [ "$hints" -eq $((capability == 90)) ] || { cat said.txt; fail "$hints hints at capability $capability"; }
done

# A device that fails its test is listed with the reason, and not used.
export GM_FAKE_CUDA_FAIL_LAUNCH=5 GM_FAKE_CUDA_DEVICES=1
expect 0 '^    unusable  GPU-.*start-up test cannot be run: ' devices
expect 5 'start-up test cannot be run: ' train job.json --out lost --device cuda
id=$("$gradmill" devices --no-test | sed -n '/^cuda:0: /,/^[^ ]/s/^    id  *//p')
expect 5 'start-up test cannot be run: ' train job.json --out lost --device "$id" # nobody else offers it

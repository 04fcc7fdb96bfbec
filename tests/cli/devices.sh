#!/bin/sh
# What there is to compute on, and how one says on what: devices.sh GRADMILL
set -eu
. tests/cli/lib.sh

# The processor is always there, tested, and offered for everything.
expect 0 '^cpu: .* threads$' devices
grep -q '^    profiles  exact-f32/1, fast/1$' said.txt || fail "the processor lacks a profile"
grep -q '^    int8      \(dot product\|ordinary multiplication\)$' said.txt || fail "no word on int8"
expect 0 '^cpu: ' devices --no-test
if grep -q profiles said.txt; then fail "profiles without a test"; fi
expect 2 'unexpected argument "cpu"' devices cpu

# One object on one line; backends without a device say why.
"$gradmill" devices --json >devices.txt 2>noise.txt || fail "devices --json"
[ "$(wc -l <devices.txt)" = 1 ] || fail "devices --json: more than one line"
grep -q '^{"devices":\[{"device":"cpu","backend":"cpu","id":"cpu",.*}$' devices.txt ||
    fail "devices --json does not begin with the processor"
sed 's/},{/},\
{/g' devices.txt >rows.txt
grep '"devices":0' rows.txt >none.txt || true
while read -r row; do
    case $row in *'"note":"'?*) ;; *) fail "no device, and no word why: $row" ;; esac
done <none.txt
"$gradmill" devices --json --no-test | grep -q '"tested":false,"profiles":null' ||
    fail "--no-test opened a device"

# Every id that is listed as exact can be used, and gives the processor's bits.
job_write job 2
expected=$(params job.json usual)
sed -n 's/.*"id":"\([^"]*\)".*"tested":true,"profiles":\["exact-f32\/1".*/\1/p' rows.txt >ids.txt
[ -s ids.txt ] || fail "no device is offered for exact-f32/1"
number=0
while read -r id; do
    number=$((number + 1))
    [ "$(params job.json "by-id-$number" --device "$id")" = "$expected" ] ||
        fail "--device $id gives other bits than the processor"
done <ids.txt
[ "$(params job.json on-all --device all)" = "$expected" ] || fail "--device all gives other bits"
for names in all,cpu cpu,all; do
    [ "$(params job.json "on-$names" --device "$names")" = "$expected" ] || fail "--device $names gives other bits"
done
[ "$(params job.json on-listed --device "$(paste -s -d , ids.txt)")" = "$expected" ] ||
    fail "the listed devices together give other bits"
expect 0 'on cpu, ' grad job.json --device cpu --out grads.safetensors
GRADMILL_DEVICE=abacus expect 4 'no device "abacus"' grad job.json --out no.safetensors

# What is not there, or not one, is refused with what there is.
refused() { # CODE PATTERN OPTION...
    code=$1
    pattern=$2
    shift 2
    expect "$code" "$pattern" train job.json --out refused "$@"
    rm -rf refused
}
refused 4 '--device: there is no device "GPU-0000abcd", expected one of: cpu' --device GPU-0000abcd
refused 4 'no device "cpu:7"' --device cpu:7
refused 4 'no device "ffff:1f:1f.7"' --device ffff:1f:1f.7
refused 4 'no backend "abacus", expected one of cpu, ' --backend abacus
refused 4 'no device "cuda:0", expected one of: cpu$' --backend cpu --device cuda:0
refused 2 'cpu is named twice' --device cpu --device cpu
refused 2 'cpu is named twice' --backend cpu --device all,cpu,cpu
refused 2 'names separated by commas' --device cpu,
refused 2 'names separated by commas' --device ''
refused 5 'level "mmx" does not run here' --device cpu --level mmx
refused 5 'does not fit 1.00 KiB of memory' --device cpu --memory 1KiB
refused 2 'host-memory: "lots" is not a size' --host-memory lots
refused 5 'reserve-memory 900TiB leaves nothing of cpu: .* are free' --reserve-memory 900TiB
refused 5 'reserve-memory 800TiB leaves nothing' --device cpu --reserve-memory 800TiB

# A backend that has no device says why when it is asked for by name.
sed -n 's/.*"backend":"\([a-z]*\)","devices":0,.*/\1/p' rows.txt >missing.txt
while read -r backend; do
    refused '[45]' "$backend: " --backend "$backend"
    refused '[45]' "$backend: " --device "$backend"
done <missing.txt

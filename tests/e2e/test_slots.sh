#!/bin/sh
# One worker, two devices: the processor, and the same processor through OpenCL. Both compute at once,
# and the weights are those of the processor alone. The same job as fast/1 says that nobody looks.
. "$(dirname "$0")/market.sh"
market_open "$1"

if ! "$gradmill" devices --json 2>/dev/null | grep -q '"device":"opencl:0"'; then
    echo "SKIPPED: no OpenCL device to be the second slot (Debian: pocl-opencl-icd)"
    rm -rf "$dir"
    exit 77
fi

job_write shared 40 8 0.5 256
train_alone shared
broker_start
worker_start house
worker_start pair --device cpu,opencl:0 --json
until_true grep -q '"slot":1,' "$dir/pair.log"
job_submit shared
stop_at_work pair 2
finish KILL broker # both slots find it again
broker_start
kill -CONT "$(pid_of pair)"
until_true job_at 8
stop_at_work pair 2
finish KILL pair
worker_start pair --device cpu,opencl:0 --json
job_wait
same_params "a worker of two slots, killed at work, as was its broker"
rejected=$(job_number rejected)
[ "$rejected" -eq 0 ] || fail "$rejected honest results were rejected"

sed 's/exact-f32/fast/' "$dir/shared.json" >"$dir/swift.json"
job_submit swift
[ "$(job_text profile)" = fast/1 ] || fail "the job's profile is $(job_text profile)"
case $(job_text text) in
*"fast/1: gradients unchecked"*) ;;
*) fail "status does not say that gradients are unchecked: $(job_text text)" ;;
esac
job_wait
tokens_unpack pair || fail "its tokens are not valid"
for lease in "$dir"/pair.tokens/lease-*.cose; do
    "$gradmill" verify "$lease" --json || fail "$lease is not valid"
done >"$dir/leases.json"
grep -q '"profile": *"fast/1"' "$dir/leases.json" || fail "no lease names fast/1"
grep -q '"profile": *"exact-f32/1"' "$dir/leases.json" || fail "no lease names exact-f32/1"
say "ok: a fast job is done, and its leases say so"

finish TERM pair
[ "$code" -eq 0 ] || fail "a worker of two slots ended with $code"
say "ok: both slots drain"

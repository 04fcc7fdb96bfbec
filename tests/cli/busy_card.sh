#!/bin/sh
# Every command must carry on without a GPU that cannot be opened, and offer only memory that it can
# really get. The GPUs come from the fake CUDA driver (tests/backends/cuda/fake): busy_card.sh GRADMILL
# FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=61
export GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_CARDS="$folder/cards"
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

said() {
    grep -q -e "$1" said.txt || { cat said.txt; fail "expected \"$1\""; }
}

mkdir cards
job_write job 1
expected=$(params job.json model --device cpu)
PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("base")'
head -n 8 "$sources/examples/chat/chats.jsonl" >chats.jsonl
expect 0 . key new worker.key
expect 0 . key new broker.key
: >broker.log
"$gradmill" broker --open --key broker.key --house worker.key.pub --listen tcp://127.0.0.1:0 --dir broker >broker.log 2>&1 &
broker=$!
trap 'kill $broker 2>/dev/null; wait; rm -rf "$folder"' EXIT
until port=$(sed -n 's/^broker .* at tcp:.*:\([0-9]*\)$/\1/p' broker.log | head -n 1) && [ "$port" ]; do
    kill -0 $broker 2>/dev/null || { cat broker.log; fail "the broker does not start"; }
    sleep 0.1
done
market="--key worker.key --broker tcp://127.0.0.1:$port --broker-key broker.key.pub"

# The driver's card 1 is listed as cuda:0, so the commands meet the busy card first.
touch cards/busy.1
why=CUDA_ERROR_DEVICE_UNAVAILABLE
goes_on() { # PATTERN VERB ARGUMENT...
    shown=$1
    shift
    expect 5 "cuda:0: .*$why" "$@" --device cuda:0
    expect 0 "cuda:0 is left out: .*$why" "$@" --device gpus
    said "$shown"
}
goes_on "$expected" train job.json --out trained --overwrite
goes_on 'on cuda:1' init base chats.jsonl --out made.json
goes_on 'on cuda:1' eval model text.txt
goes_on 'on cuda:1' generate model --prompt 12 --tokens 2
goes_on 'on cuda:1' grad job.json --out gradients
goes_on 'on cuda:1' verify model --replay all --input config=config.json --input data=text.txt
expect 0 "cuda:0 is left out: .*$why" train job.json --out trained --overwrite --device all
said "$expected"
expect 0 "unusable .*$why" devices
said 'profiles  exact-f32/1'

expect 5 "cuda:0" selftest --only relu --device cuda:0
expect 0 "cuda:0 is left out: .*$why" selftest --only relu --device all
said '^cuda:1'
expect 5 '1 of 3 devices failed' selftest --only relu
expect 0 "cuda:0 is left out: .*$why" selftest --only relu --device gpus --report gpu.json
grep -q '"device": *"cuda:1"' gpu.json || fail "the report lacks the card that works"

# Benchmarking a fake GPU takes long, so here both are busy and only the CPU remains.
touch cards/busy.0
# shellcheck disable=SC2086
for verb in "bench --quick --sustain 100ms --memory 64MiB --key worker.key --out report" "price $market"; do
    expect 5 "cuda:0: .*$why" $verb --device cuda:0
    expect 5 "no device can be used; cuda:0: .*$why" $verb --device gpus
    expect 0 "cuda:1 is left out: .*$why" $verb --device all
done
[ -s report ] || fail "bench has written no report"
expect 5 "no device can be used; cuda:0: .*$why" train job.json --dry-run --device gpus
expect 5 'no GPU can be used' selftest --only relu --device gpus

# A worker starts with only the CPU, and must offer less than all of the RAM.
ram=$("$gradmill" devices --no-test --json | sed 's/},.*//' | json memory_bytes -)
below() { # FIELD BYTES
    [ "$(json "$1" said.txt)" -lt "$2" ] || { cat said.txt; fail "$1 is not below $2"; }
}
# shellcheck disable=SC2086
expect 5 "cuda:0: .*$why" worker $market --dir worker --device cuda:0
mkfifo lines
# shellcheck disable=SC2086
"$gradmill" worker $market --dir worker --device all --host-memory 0 --json >lines 2>&1 &
exec 3<lines
sed '/"event":"ready"/q' <&3 >started.txt
kill $!
cat <&3 >ended.txt
wait $! || true
grep -q "cuda:0 is left out for now: .*$why" started.txt ended.txt || fail "the worker does not name its busy card"
sed -n '/"event":"ready"/s/},.*//p' started.txt >said.txt
said '"device":"cpu"'
below memory_bytes $((ram - (128 << 20)))
rm cards/busy.*

# A card that does not respond at all must not hide the others, whichever the driver lists first.
touch cards/mute.0
expect 0 'cuda:1 is left out: .*CUDA_ERROR_UNKNOWN' train job.json --out trained --overwrite --device gpus
said 'on cuda:0, Fake 1'
said "$expected"
expect 5 'cuda:1: .*CUDA_ERROR_UNKNOWN' train job.json --dry-run --device cuda:1 --reserve-memory 1GiB
expect 0 '^cuda:1: a card that does not answer' devices --no-test
rm cards/mute.0
[ -z "$(ls cards)" ] || fail "a context was left open: $(ls cards)"

# An integrated GPU that reports a petabyte is the default device, but plans only for the RAM that
# really exists.
export GM_FAKE_CUDA_DEVICES=1 GM_FAKE_CUDA_INTEGRATED=1 GM_FAKE_CUDA_MEMORY=$((1 << 50))
expect 0 'on cuda:0' train job.json --dry-run --json
below limit_bytes $((ram - (128 << 20)))
expect 0 'on cuda:0' train job.json --dry-run --json --device cuda:0 --memory 100TiB
below limit_bytes $((ram - (128 << 20)))
expect 5 'leaves nothing of cuda:0' train job.json --dry-run --device cuda:0 --reserve-memory "$ram"

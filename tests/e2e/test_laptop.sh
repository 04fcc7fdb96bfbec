#!/bin/sh
# A laptop with a card, an unusable integrated GPU and stock sleep settings must work with the
# defaults: every verb of a provider takes the card alone, and the machine stays awake for work.
#
#   test_laptop.sh GRADMILL FAKE-LAPTOP
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/e2e/top.sh
. tests/e2e/top.sh
# shellcheck source=tests/roles/limits/machine.sh
. tests/roles/limits/machine.sh
# shellcheck source=tests/features/service/lib.sh
. tests/features/service/lib.sh
# shellcheck source=tests/features/service/laptop.sh
. tests/features/service/laptop.sh
machine_isolate "$@"
market_open "$1"
laptop_gpus "$2"
service_manager_start
export GM_FAKE_CUDA_CARDS="$dir"
line="broker $(key_hex broker) at $address"
broker_start --price 1000

expect() { # CODE PATTERN ARGUMENT...
    wanted=$1 pattern=$2 code=0
    shift 2
    "$gradmill" "$@" >"$dir/said.log" 2>&1 || code=$?
    [ "$code" = "$wanted" ] || fail "$* ended with $code, and not with $wanted"
    said "$pattern"
}
said() { grep -q -e "$1" "$dir/said.log" || fail "nothing was said of \"$1\""; }
prices() { # DEVICES OPTION...
    devices=$1
    shift
    expect 0 per_hour price --join "$line" --json "$@"
    priced=$(grep -o '"device":"[^"]*' "$dir/said.log" | cut -d '"' -f 4 | xargs)
    [ "$priced" = "$devices" ] || fail "price $* has taken $priced"
}
card_is_open() { [ -e "$dir/context.0.$(pid_of service)" ]; }
service_has_ended() { ! service_do is-active >/dev/null; }

# ---- Which devices the verbs take ----

expect 0 'Iris(R) Xe' devices --no-test
! grep Direct3D "$dir/said.log" || fail "the card is listed twice"
expect 0 'Iris[^}]*"ruled_out":true' devices --no-test --json
said 'Fake 0[^}]*"compute_units"[^}]*"ruled_out":false'
prices cuda:0
said 'Iris(R) Xe.* is left out: it cannot compute exact results'
prices 'cpu cuda:0' --device all --threads 1
prices cpu --threads 1
said 'cuda:0, .* stays idle: --device cuda:0 lends it'
GM_FAKE_CUDA_DEVICES=0 prices cpu
GM_FAKE_INTEGRATED_EXACT=1 prices cuda:0
said 'an integrated GPU must be named'
GM_FAKE_INTEGRATED_EXACT=1 GM_FAKE_CUDA_DEVICES=0 expect 5 'opencl:0: .*clCreateContext' price --join "$line"
GM_FAKE_CUDA_WRONG=gm_k_matmul_32_nt expect 0 'cuda:0 is left out: .*start-up test' \
    price --join "$line" --device all --threads 1
expect 0 'cannot compute exact results' selftest --only relu
expect 0 'these cases have passed' selftest --report "$dir/report.json" --only relu
grep -A 2 ruled_out "$dir/report.json" | grep -q Iris || fail "the report does not list the integrated GPU"

start plain worker --join "$line" --dir "$dir/plain"
until_true holds plain '[slot["label"] for slot in slots] == ["cuda:0"]'
finish TERM plain
! grep 'stays idle' "$dir/plain.log" || fail "the worker says that it does not lend the card"
say "ok: price, selftest and worker take the card"

# ---- The service and the machine's sleep ----

laptop_desk
expect 0 'cuda:0: [1-9][0-9]* right result' service install "$line" --dir "$dir/pc" --test-for 100ms
until_true shows pc 'somebody is at this machine'
until_true inhibitors_are ""
laptop_idle 60
until_true laptop_is_kept_awake
! card_is_open || fail "the card is open before five idle minutes"
laptop_idle "$laptop_sleep_s"
until_true holds pc '[slot["label"] for slot in slots] == ["cuda:0"] and slots[0]["activity"] == "idle"'
until_true inhibitors_are "block delay"
say "ok: the machine stays awake for its first task"

# NVIDIA's driver may not survive a sleep with an open card, even one that has no task.
logind_sleep
until_true inhibitors_are ""
! card_is_open || fail "the sleep began with an open card"
: >"$dir/stale.0"
logind_wake
until_true grep -q 'reload nvidia_uvm.*restart the worker' "$dir/service.log"
until_true service_has_ended
rm "$dir/stale.0"
GM_FAKE_CUDA_INIT_CODE=999 expect 0 'reload nvidia_uvm' devices --no-test
say "ok: the card is closed for a sleep, and the worker lets go of a driver that it has broken"

# ---- Long commands ----

is_awake_for_long() {
    runs long || fail "the command ended before the machine was kept awake"
    laptop_is_kept_awake
}
stays_awake_for() { # ARGUMENT...
    until_true inhibitors_are ""
    start long "$@"
    until_true is_awake_for_long
    finish KILL long
}
job_write job 10000000 1 0
stays_awake_for train "$dir/job.json" --out "$dir/model" --threads 1
stays_awake_for selftest --for 1h --device cpu --threads 1 --memory 64MiB
say "ok: train and selftest keep the machine awake"

#!/bin/sh
# Simulates a night on a gaming PC that lends two GPUs: installation, idle time, a game, a hot GPU,
# a failing GPU, suspend and an upgrade. The job must give the weights of `train`, and the earnings
# in `top` must match the ledger. The X server is real, while the GPUs, their sensors, logind and
# systemctl are fakes.
#
#   test_night.sh GRADMILL FAKE-DRIVER FAKE-NVML
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/e2e/top.sh
. tests/e2e/top.sh
# shellcheck source=tests/roles/limits/machine.sh
. tests/roles/limits/machine.sh
# shellcheck source=tests/features/service/lib.sh
. tests/features/service/lib.sh
machine_isolate "$@"
market_open "$1"
export spot_checks=yes
export LD_LIBRARY_PATH="${3%/*}:${2%/*}" OCL_ICD_VENDORS=/dev/null
export GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_CARDS="$dir" GM_FAKE_NVML="$dir"
unset CUDA_VISIBLE_DEVICES
if "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi

# The fake driver and sensors number the GPUs in the reverse order of the worker's slots.
card_has() { echo "$2" >"$dir/new" && mv "$dir/new" "$dir/$((1 - $1))"; } # SLOT SENSORS
is_open() { [ -e "$dir/context.$((1 - $1)).$(pid_of service)" ]; }
is_closed() { ! is_open "$1"; }
card_is() { until_true holds pc "slots[$1]['condition'] == '$2'"; }
top_says() { COLUMNS=400 "$gradmill" top 2>/dev/null | grep -q -e "$1"; }
# Waits until the GPU in this slot has computed a step, and then until the machine is paid.
earns_with() { # SLOT
    until_true holds pc "len(slots) == 2 and slots[$1]['segment_steps'] > 0"
    paid=$(value pc 'machine["paid"]')
    until_true holds pc "machine['paid'] > $paid"
}
owner_returns() { machine_run owner sh -c 'while xdotool key shift; do sleep 0.2; done'; }
ledger_agrees() {
    operate account "$dir/pc/worker.key.pub" --json >"$dir/ledger.json" &&
        holds pc "machine['pending'] == machine['unknown'] == 0 and
            machine['paid'] == $(grep -c '"kind":"pay"' "$dir/ledger.json") and
            D(machine['pay']) == D(earnings['total']) == D('$(sed -n 1p "$dir/ledger.json" | text_field earned)')"
}

# A fake GPU would need an hour for one of these jobs, so both GPUs stay busy throughout the test. A
# CPU finishes the jobs at the end.
job_write job 4000 1 0 1
sed 's/"name": "job"/"name": "other"/; s/"seed": 3/"seed": 4/' "$dir/job.json" >"$dir/other.json"
train_alone job
broker_start --segments always --segment-time 1s --heartbeat 2s --price 1000000
operate credit "$dir/requester.key.pub" 100000 >/dev/null || fail "the buyer got no credits"
worker_start house --no-segments
other=$(ask submit "$dir/other.json" --budget 40000 --json | text_field job)
job=$(ask submit "$dir/job.json" --budget 40000 --json | text_field job)

service_manager_start
logind_start
logind_session desk "$(id -u)" x11 active
xvfb_start
owner_returns
touch "$dir/0" "$dir/1"
mkdir -p "$HOME/.config/gradmill"
printf 'LD_LIBRARY_PATH="%s"\nOCL_ICD_VENDORS=/dev/null\n' "$LD_LIBRARY_PATH" >"$HOME/.config/gradmill/worker.env"
cp "$gradmill" "$dir/bin/gradmill"

gradmill service install "broker $(key_hex broker) at $address" --dir "$dir/pc" --test-for 100ms --idle 2s \
    --max-temperature 80 --power-price 0.001 >"$dir/install.log" 2>&1 || fail "the installation ended with $?"
until_true top_says 'waits for 2 s without input'
{ is_closed 0 && is_closed 1; } || fail "a card is open while its owner is present"
say "ok: the service waits for its owner to leave"

finish TERM owner
earns_with 0
earns_with 1
until_true inhibitors_are "block delay"
say "ok: both cards earn, and the machine stays awake"

cp "$(command -v sleep)" "$dir/Game.exe"
machine_run game "$dir/Game.exe" "$patience_s"
card_has 0 "graphics $(pid_of game) 6000 90"
until_true is_closed 0
top_says 'yields to Game.exe' || fail "top does not tell of the game"
earns_with 1
is_closed 0 || fail "the card was opened during the game"
! grep -q 'goes back unpaid' "$dir/service.log" || fail "committed steps were given up for the game"
finish TERM game
card_has 0 ''
earns_with 0
say "ok: a game gets its card, and the other one goes on"

card_has 1 'temperature 105'
card_is 1 hot
earns_with 0
card_has 1 'fail temperature 999'
card_is 1 unreadable
earns_with 0
card_has 1 ''
earns_with 1
say "ok: a hot card and one without its sensor stop alone"

: >"$dir/fail.0"
until_true top_says 'the device is lost'
rm "$dir/fail.0"
earns_with 0
say "ok: a failing card leaves the other one at work"

logind_sleep
until_true inhibitors_are ""
check pc 'all(slot["segment_steps"] == 0 for slot in slots)'
kill -STOP "$(pid_of service)"
logind_wake
kill -CONT "$(pid_of service)"
earns_with 0
until_true inhibitors_are "block delay"
say "ok: the steps are handed in before a sleep, and the work goes on after it"

before=$(pid_of service)
cp "$gradmill" "$dir/upgrade" && mv "$dir/upgrade" "$dir/bin/gradmill"
service_do restart || fail "the upgraded service does not start"
[ "$(pid_of service)" != "$before" ] || fail "the old program still runs"
earns_with 0
earns_with 1
say "ok: an upgrade brings both cards back"

ask cancel "$other" >/dev/null || fail "the second job was not cancelled"
owner_returns
until_true top_says 'somebody is at this machine'
"$gradmill" finish >/dev/null || fail "finish does not find the service"
until_true sh -c "! kill -0 $(pid_of service) 2>/dev/null"
DBUS_SYSTEM_BUS_ADDRESS=unix:path=/nonexistent worker_start morning
job_wait
same_params "after the night"
[ "$(job_number rejected)" -eq 0 ] || fail "a result was rejected"

finish TERM owner
service_do start || fail "the service does not start again"
until_true ledger_agrees
check pc 'D(machine["pay"]) > 0 and energy["joules"] > 0'
check pc 'D(energy["net"]) == D(energy["pay"]) - D(energy["cost"])'
say "ok: top agrees with the ledger"

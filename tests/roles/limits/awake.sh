#!/bin/sh
# awake.sh PROBE: tests a worker's sleep inhibitors and its handling of system suspend, against a
# mock of logind.
. tests/roles/limits/probe.sh

has_gap() { ask gap && case $answer in *polkit*inhibit-block-sleep*) ;; *) false ;; esac }
requests_reach() { [ "$(logind_call BlockRequests)" -ge "$1" ]; }

say "Without a bus there is no thread, no library, no gap and no message."
export DBUS_SYSTEM_BUS_ADDRESS="unix:path=$dir/system-bus"
probe_start 0
must says "want 1 1" awake
must says gap ""
must grep -q '^Threads:.1$' "/proc/$(pid_of probe)/status"
! grep libsystemd "/proc/$(pid_of probe)/maps" || fail "libsystemd was loaded"

say "A bus that comes later is found, and the inhibitors follow what is wanted."
logind_start
ask "want 1 1"
until_true inhibitors_are "block delay"
ask "want 0 1"
until_true inhibitors_are delay
ask "want 0 0"
until_true inhibitors_are ""
ask "want 1 1"
until_true inhibitors_are "block delay"

say "The mock has logind's interface, and logind's own client reads it."
machine_needs /lib/systemd/systemd-logind systemd-inhibit
logind_session c1 1000 x11 active
must /usr/bin/python3 tests/roles/limits/logind_interface.py /lib/systemd/systemd-logind
systemd-inhibit --list | grep -q 'Gradmill .* sleep .* block' || fail "systemd-inhibit lists no block"

say "A sleep is delayed until the worker lets go, and the inhibitors return after it."
logind_sleep
until_true says "want 0 1" sleeps
until_true inhibitors_are delay
ask "want 0 0"
until_true inhibitors_are ""
must says "want 1 1" sleeps
logind_wake
until_true says "want 1 1" awake
until_true inhibitors_are "block delay"

say "A restart of logind or of the bus ends an announced sleep, and the inhibitors return."
for ended in logind "logind system-bus"; do
    logind_sleep
    until_true says "want 1 1" sleeps
    for process in $ended; do finish TERM "$process"; done
    logind_start
    until_true says "want 1 1" awake
    until_true inhibitors_are "block delay"
done
must says gap ""
[ ! -s "$dir/probe.log" ] || fail "the worker has logged something"

say "No call waits for a bus that hangs, not even the last."
kill -STOP "$(pid_of system-bus)"
for wanted in "0 0" "1 1" "0 1" "1 0"; do must says "want $wanted" awake; done
probe_stop
kill -CONT "$(pid_of system-bus)"
until_true inhibitors_are ""

say "A refusal is known before the first lease, is logged once, and is tried again after pauses."
finish TERM logind
logind_start '{"Refuses": true}'
clock_read && began_s=$now_s
probe_start 0
until_true has_gap
for _ in $(seq 50); do ask "want 0 0" && ask "want 1 1"; done
until_true inhibitors_are delay
until_true requests_reach 2
requests=$(logind_call BlockRequests)
clock_read
[ "$requests" -le $((now_s - began_s + 2)) ] || fail "$requests requests came in $((now_s - began_s)) s"
[ "$(grep -c polkit "$dir/probe.log")" -eq 1 ] || fail "the refusal was not logged once"
ask "want 0 0"
logind_set Refuse boolean:false
until_true says gap ""
until_true inhibitors_are ""
probe_stop

say "A machine that cannot sleep has no gap."
finish TERM logind
logind_start '{"Refuses": true, "CanSuspend": "na"}'
probe_start 0
until_true requests_reach 2
must says gap ""
probe_stop

say "A worker that may not block never asks to, but still delays."
finish TERM logind
logind_start
probe_start 0 --allow-sleep
ask "want 1 1"
until_true inhibitors_are delay
logind_sleep
until_true says "want 1 1" sleeps
must test "$(logind_call BlockRequests)" -eq 0
probe_stop

#!/bin/sh
# install.sh GRADMILL LAPTOP|real: tests installing, changing and removing a worker's systemd user
# service. With "real", the user's real systemd manages it, as in the container of systemd.sh.
. tests/e2e/market.sh
. tests/features/service/lib.sh
. tests/features/service/laptop.sh
market_open "$1"
if [ "$2" = real ]; then
    export OCL_ICD_VENDORS=/dev/null CUDA_VISIBLE_DEVICES=
    real=yes small='--threads 1 --memory 64MiB' devices=cpu tested=cpu
else
    laptop_gpus "$2"
    service_manager_start
    real='' small='--memory 64MiB' devices=gpus tested=cuda:0
fi
job_write job 2 2 0
broker_start --price 1000 --closed
line="broker $(key_hex broker) at $address"
env=$HOME/.config/gradmill/worker.env
unit=$HOME/.config/systemd/user/gradmill-worker.service

# Use a name that needs every kind of quoting. The program is called through a symbolic link, as if
# it were in a versioned folder.
# shellcheck disable=SC2016 # Nothing may expand these.
odd='a "b" '\''c'\'' $HOME %h `d` \e *'
mkdir "$dir/$odd"
cp "$gradmill" "$dir/version-1"
ln -s "$dir/version-1" "$dir/$odd/gradmill"
program=$dir/$odd/gradmill
cd "$dir/$odd" || fail "no folder"

expect() { # CODE PATTERN ARGUMENT...
    wanted=$1 pattern=$2
    shift 2
    code=0
    "$program" "$@" >"$dir/said.log" 2>&1 || code=$?
    [ "$code" = "$wanted" ] || fail "$* ended with $code, and not with $wanted"
    said "$pattern"
}
says() { grep -q -e "$1" "$dir/said.log"; } # The patterns here match single lines.
worker_pid() { if [ -n "$real" ]; then service_do show --value -p MainPID; else pid_of service; fi; }
words() { tr '\0' '\n' <"/proc/$(worker_pid)/cmdline"; }
has_word() { words | grep -qxF -e "$1"; }
top_says() { "$program" top --json 2>/dev/null | grep -q -e "$1"; }

# ---- Wrong options are refused before the stress test, and nothing is installed. ----

refuses() { # CODE PATTERN ARGUMENT...
    wanted=$1 pattern=$2
    shift 2
    expect "$wanted" "$pattern" service install --test-for 1h "$@"
    unsaid 'Comparing results'
    [ ! -e "$unit" ] || fail "$* left a unit"
    [ ! -e "$env" ] || fail "$* left settings"
}
echo 'nonsense' >wrong.policy
refuses 2 'a broker is needed'
refuses 2 'is not of the form' 'broker of mine'
refuses 2 '--schedule' "$line" --schedule never
refuses 2 '--idle and --no-idle' "$line" --idle 1m --no-idle
refuses 2 'at most 600s' "$line" --grace 11m
refuses 2 'control characters' "$line" --label "$(printf 'a\nExecStart=b')"
refuses 4 '--models' "$line" --models missing
refuses 4 '--key' "$line" --key missing
refuses 3 'wrong.policy' "$line" --policy wrong.policy
refuses 7 'key' "broker $(key_hex house) at $address"
invite() { operate invite --role "$1" | grep -o 'broker [0-9a-f]* at [^ ]* invitation [0-9a-f]*' | head -n 1; }
invitation=$(invite worker)
refuses 7 'invitation' "$line invitation $(echo "${invitation##* }" | tr 0-9a-f 1-9a-f0)" --threads 1 --dir state
expect 4 'installed no service' service uninstall

# ---- The first installation ----

echo take >my.policy
echo "$invitation" >"$dir/invitation"
# shellcheck disable=SC2086 # These are several words.
expect 0 'per hour' service install - $small --test-for 200ms --dir state --policy my.policy --label "$odd" \
    --proxy none <"$dir/invitation"
said "$tested: [1-9][0-9]* right result"
said 'exec .* service desktop$'
service_do is-enabled >/dev/null || fail "the service would not start with the machine"
for word in "$odd" "$PWD/state" "$PWD/my.policy" $devices --idle 5m --mains --yield --paid-only; do
    has_word "$word" || fail "the worker lacks $word: $(words)"
done
# The worker's answer to "glance" is what the tray icon shows on Windows.
glance_says() {
    python3 -c 'import socket; s = socket.socket(socket.AF_UNIX); s.connect("state/control"); s.send(b"glance\n")
print(s.makefile().readline())' 2>/dev/null | grep -q -e "$1"
}
until_true glance_says '"paused":false,.*"lines":\["balance: 0 credits available","earned: 0 credits in all'
! { words && cat "$unit" "$env"; } | grep -e "${invitation##* }" || fail "the invitation was kept"
[ "$(stat -c %a "$env")" = 600 ] || fail "others can read the settings"
[ -s "$HOME/.config/autostart/gradmill-desktop.desktop" ] || fail "the desktop will not report"
key=$(sed -n '/^[0-9a-f]\{64\}/p' state/worker.key.pub)
cd / || fail "no root folder"
until_true top_says "$key"
expect 0 paused pause
expect 0 . resume

# ---- Reinstalling changes the options, but keeps the broker, folder and stress test result. ----

echo 'MINE="by hand"' >>"$env"
# shellcheck disable=SC2086
expect 0 'passed the test under load at the last' service install $small --unset label --no-idle --no-mains --no-yield --no-paid-only
unsaid 'Comparing results'
for word in "$odd" --idle --mains --yield --paid-only; do
    ! has_word "$word" || fail "the worker still has $word"
done
has_word --no-paid-only || fail "the worker declines unpaid tasks"
[ "$(readlink "/proc/$(worker_pid)/cwd")" = "$dir/$odd" ] || fail "the policy's programs are out of reach"
has_word "$dir/$odd/state" || fail "the worker has left its folder"
tr '\0' '\n' <"/proc/$(worker_pid)/environ" | grep -qx 'MINE=by hand' || fail "the owner's variable is gone"

# A failed stress test leaves the service as it was. No matmul fits into this memory limit.
cp "$env" "$dir/env.before"
expect 5 'nothing was installed: cpu failed' service install --threads 1 --memory 100KiB --test-for 1s
cmp "$env" "$dir/env.before" || fail "a failed test changed the settings"
service_do is-active >/dev/null || fail "a failed test ended the service"

# ---- The service survives an upgrade of the program, and earns credits. ----

mv "$dir/version-1" "$dir/version-2"
ln -sf "$dir/version-2" "$program"
service_do restart || fail "the service does not start after an upgrade"
expect 0 . join "$(invite buyer)" --key "$dir/requester.key"
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "no credits"
worker_start house
has_earned() { "$program" account --json --dir "$dir/$odd/state" | grep -q '"earned":"[0-9.]*[1-9]'; }
until has_earned; do
    job=$(ask submit "$dir/job.json" --budget 1 --json 2>>"$dir/buyer.log" | text_field job)
    job_wait
done

# ---- `account` and `payout` use the key of `join`, or without one the service's key. ----

expect 0 "^$(key_hex requester)" account
said 'service earns with another.*--dir'
rm "$HOME/.config/gradmill/config.json"
expect 0 "^$key" account
mv "$dir/$odd/state/worker.key" "$dir/away.key"
expect 4 'worker.key' payout 0x0000000000000000000000000000000000000001 --chain 1
mv "$dir/away.key" "$dir/$odd/state/worker.key"

# ---- Removal ----

expect 0 'in escrow' service uninstall
said "^$key"
said 'no dispute is open'
! service_do is-active >/dev/null || fail "the service still runs"
! service_do is-enabled >/dev/null 2>&1 || fail "the service would start again"
[ ! -e "$HOME/.config/autostart/gradmill-desktop.desktop" ] || fail "the desktop still reports"
[ -n "$(ls "$dir/$odd/state/receipts")" ] || fail "the receipts are gone"
expect 0 "^$key" account

# ---- Without systemd, the printed command runs the same worker. ----

mkdir "$dir/empty"
# shellcheck disable=SC2086
PATH=$dir/empty "$program" service install $small --test-for 0 --label "$odd" >"$dir/said.log" 2>&1 ||
    fail "no command was printed"
sh -c "$(sed -n 's/^  (\(set -a .*\))$/\1/p' "$dir/said.log")" >"$dir/by-hand.log" 2>&1 &
echo $! >"$dir/by-hand.pid"
until_true top_says "$key"
tr '\0' '\n' <"/proc/$(pid_of by-hand)/cmdline" | grep -qxF -e "$odd" || fail "the printed command changes a value"

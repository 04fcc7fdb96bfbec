#!/bin/sh
# Installs the Windows service from the zip, simulates an owner who uses the machine and the tray
# icon, and removes the service. The icon is found by its colour and clicked, on a real X server.
# Screenshots are left beside the zip.
#
#   service.sh ZIP LINUX-PROGRAM DESK FAKE-LAPTOP
. tests/windows/desktop.sh
. tests/features/service/laptop.sh
desktop_open "$@"
laptop_gpus "$4" "$unpacked"
# The tray's process outlives its icon by a moment.
tray_has_ended() { ! "$exe" top 2>&1 | grep -q "service's icon"; }
expect() { # CODE PATTERN ARGUMENT...
    wanted=$1 pattern=$2 code=0
    shift 2
    "$exe" "$@" >"$dir/said.log" 2>&1 || code=$?
    [ "$code" = "$wanted" ] || fail "$* ended with $code, and not with $wanted"
    grep -q -e "$pattern" "$dir/said.log" || fail "nothing was said of \"$pattern\""
}
install() { expect 0 'Its icon' service install "$@" --threads 1 --memory 64MiB --test-for 0 --label "$label"; }
label="Zoë's \"PC\" & $(basename "$dir")"

job_write job 100000 2 0
broker_start --price 1000 --segments always
operate credit "$(key_hex requester)" 1000 >/dev/null || fail "the buyer got no credit"
line="broker $(key_hex broker) at $address"

# ---- The installation ----

expect 2 'only for Linux' service desktop
expect 2 'only for Linux' service allow somebody
mv "$unpacked/gradmill-tray.exe" "$dir"
expect 4 'extract the whole zip' service install "$line"
mv "$dir/gradmill-tray.exe" "$unpacked"
WINEDEBUG=-all,trace+taskschd install "$line" --idle 3s
grep -q 'RegisterTask.*(A;;FA;;;S-1-5-21-' "$dir/said.log" || fail "the task's access list lacks the user"
grep -qF -e "--label \"Zoë's \"\"PC\"\" & " "$dir/said.log" || fail "cmd.exe cannot read the options as they are shown"
! grep -v :taskschd: "$dir/said.log" | grep -i 'systemd\|sway' || fail "the installation speaks of Linux"
# Wine keeps a scheduled task's settings but drops its triggers and actions, so test_service checks
# those in the task's XML.
task | grep -q '<StopIfGoingOnBatteries>false' || fail "the Task Scheduler lacks the task"
until_true icon_is $green
tr '\0' '\n' <"/proc/$(worker_pid)/cmdline" | grep -qxF -e "$label" || fail "an option has not arrived unchanged"
log=$(echo "$GM_WINE_PREFIX"/drive_c/users/*/AppData/Local/gradmill/worker.log)
ln -s "$log" "$dir/service.log"

# ---- The mouse, a game, sleep and a shutdown ----

# Move the mouse onto the icon, since Wine sees input only in its own windows.
# shellcheck disable=SC2086
xdotool mousemove $place
until_true icon_is $blue

worker_start house --no-segments
ask submit "$dir/job.json" --budget 900 --json >"$dir/submit.log" || fail "no job was submitted"
until_true top_says '"segment_steps":[1-9]'
machine_run game "$wine" "$desk" game
until_true top_says 'somebody is at this machine'
sleep 4 # The game gives no input for longer than --idle.
top_says 'somebody is at this machine' || fail "the worker computes beside a game"
finish KILL game
until_true icon_is $green

until_true top_says '"segment_steps":[1-9]'
"$wine" "$desk" sleep || fail "the worker does not hear of a sleep"
until_true top_says 'the machine goes to sleep'
until_true icon_is $blue
"$wine" "$desk" wake
until_true top_says '"segment_steps":[1-9]'
"$wine" "$desk" shutdown || fail "the worker does not allow a shutdown"
! top_says '"segment_steps":[1-9]' || fail "the shutdown did not wait for the segment"
until_true top_says '"accepted":[1-9]'

# ---- A crash, and the menu ----

pid=$(worker_pid)
"$wine" "$desk" crash || fail "the worker cannot be ended"
until_true icon_is $red
until_true worker_is_new
until_true icon_is $green
menu_choose 6
until_true top_says 'paused by its owner'
until_true icon_is $grey
menu_choose 5 tray-menu.png
until_true icon_is $green
screenshot tray-icon.png
menu_choose 1
until_true worker_is_gone
until_true icon_is_gone
until_true tray_has_ended
expect 4 'in the Start menu' top

# ---- The next logon, a change of settings, and the removal ----

machine_run logon "$wine" "$lasting/gradmill-tray.exe"
until_true icon_is $green
kill -KILL "$(pid_of logon)"
until_true worker_is_gone
machine_run logon "$wine" "$lasting/gradmill-tray.exe"
until_true top_says '"worker":'
key=$("$exe" top --json | text_field worker) pid=$(worker_pid)
(cd "$dir" && install --reset --no-idle --cache scratch) || exit 1
grep -q -e "--cache Z:$dir/scratch" "$dir/said.log" || fail "the cache depends on the folder in which the task starts"
! grep -q 'Its options:.* --idle' "$dir/said.log" || fail "an option has outlived --reset"
until_true worker_is_new
until_true top_says "\"worker\":\"$key\""
expect 0 'no longer runs' service uninstall
worker_is_gone || fail "the worker outlives its service"
[ -z "$(task)" ] || fail "the task is still there"
until_true icon_is_gone

# ---- Installing while a manually started worker uses the folder ----

machine_run hand "$exe" worker --join "$line" --dir "$dir/hand" --device cpu --threads 1
until_true "$exe" top --dir "$dir/hand" >/dev/null 2>&1
install --dir "$dir/hand"
grep -q 'a worker still runs' "$dir/said.log" || fail "the installation has overlooked a worker in its folder"

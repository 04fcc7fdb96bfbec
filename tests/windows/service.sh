#!/bin/sh
# Installs the Windows service from the zip, simulates an owner who uses the machine and the tray
# icon, and removes the service. The icon is found by its colour and clicked, on a real X server.
# Screenshots are left beside the zip.
#
#   service.sh ZIP LINUX-PROGRAM DESK
. tests/e2e/market.sh
. tests/limits/machine.sh
. tests/windows/zip.sh
machine_needs Xvfb xdotool
market_open "$2"
zip_open "$1" "$dir"
desk=$3 shots=$(dirname "$1") screen=$PWD/tests/windows/screen.py
green=2ea043 blue=3b82f6 grey=8b949e red=e5484d

# The scheduled task and the user's folders live in the Wine prefix, so this test has its own.
export GM_WINE_PREFIX="$dir/wine" OCL_ICD_VENDORS=/dev/null
unset XDG_CONFIG_HOME XDG_STATE_HOME
wine_end() { env -u TMPDIR WINEPREFIX="$GM_WINE_PREFIX" wineserver -k; return "$1"; }
trap 'wine_end $?; market_close' EXIT
machine_run xvfb Xvfb -displayfd 9 -screen 0 800x400x24 -fbdir "$dir" -noreset -nolisten tcp -extension GLX 9>"$dir/display"
until_true test -s "$dir/display"
DISPLAY=:$(cat "$dir/display")
export DISPLAY

icon_is() { place=$(python3 "$screen" "$dir/Xvfb_screen0" find "$1"); }
icon_is_gone() { ! icon_is $green && ! icon_is $blue && ! icon_is $grey && ! icon_is $red; }
# The menu is white, and lies below the icon.
menu_is_open() { white=$(python3 "$screen" "$dir/Xvfb_screen0" find ffffff) && [ "${white#* }" -gt $((${place#* } + 25)) ]; }
# Opens the tray icon's menu, and chooses the NUMBERth command from the bottom.
menu_choose() { # NUMBER [SCREENSHOT]
    # shellcheck disable=SC2086 # two coordinates
    xdotool mousemove $place click 3
    until_true menu_is_open
    for _ in $(seq "$1"); do xdotool key --delay 200 Up; done
    [ -z "${2:-}" ] || python3 "$screen" "$dir/Xvfb_screen0" save "$shots/$2"
    xdotool key Return
}
top_says() { "$exe" top --json 2>/dev/null | grep -q -e "$1"; }
# The tray's process outlives its icon by a moment.
tray_has_ended() { ! "$exe" top 2>&1 | grep -q "service's icon"; }
worker_pid() { pgrep -f -- "gradmill.exe.* worker .*$(basename "$dir")"; }
worker_is_gone() { ! worker_pid >/dev/null; }
worker_is_new() { [ -n "$(worker_pid)" ] && [ "$(worker_pid)" != "$pid" ]; }
task() { cat "$GM_WINE_PREFIX"/drive_c/windows/system32/[Tt]asks/Gradmill\ worker\ S-1-5-* 2>/dev/null; }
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
install "$line" --idle 3s
grep -qF -e "--label \"Zoë's \"\"PC\"\" & " "$dir/said.log" || fail "cmd.exe cannot read the options as they are shown"
! grep -i 'systemd\|sway' "$dir/said.log" || fail "the installation speaks of Linux"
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
menu_choose 4
until_true top_says 'paused by its owner'
until_true icon_is $grey
menu_choose 3 tray-menu.png
until_true icon_is $green
python3 "$screen" "$dir/Xvfb_screen0" save "$shots/tray-icon.png"
menu_choose 1
until_true worker_is_gone
until_true icon_is_gone
until_true tray_has_ended
expect 4 'open gradmill-tray.exe' top

# ---- The next logon, a change of settings, and the removal ----

machine_run logon "$wine" "$unpacked/gradmill-tray.exe"
until_true icon_is $green
kill -KILL "$(pid_of logon)"
until_true worker_is_gone
machine_run logon "$wine" "$unpacked/gradmill-tray.exe"
until_true top_says working
key=$("$exe" top --json | text_field worker) pid=$(worker_pid)
(cd "$dir" && install --no-idle --cache scratch) || exit 1
grep -q -e "--cache Z:$dir/scratch" "$dir/said.log" || fail "the cache depends on the folder in which the task starts"
grep -q 'no longer apply: --idle 3s' "$dir/said.log" || fail "the dropped option was not named"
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

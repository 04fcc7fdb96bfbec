#!/bin/sh
# sway.sh PROBE: tests the idle-time reporter under a headless Sway. Debian 12's Sway lacks
# ext-idle-notify-v1, so this uses the Debian 13 that scripts/install-deps --slow-tests installs in
# build-sway/.
. tests/roles/limits/probe.sh
root=$PWD/build-sway
[ -f "$root/installed" ] || { echo "build-sway/ is missing" && exit 77; }

export XDG_RUNTIME_DIR="$dir/runtime" WAYLAND_DISPLAY=wayland-1
mkdir -m 700 "$XDG_RUNTIME_DIR"
mount --rbind /dev "$root/dev" && mount --bind "$XDG_RUNTIME_DIR" "$root/run" || exit 1
printf 'xwayland disable\nswaybg_command -\noutput * resolution 320x200\n' >"$XDG_RUNTIME_DIR/config"

there() {
    exec chroot "$root" env -i PATH=/usr/bin XDG_RUNTIME_DIR=/run SWAYSOCK=/run/sway "$@"
}
client() { there WAYLAND_DISPLAY=$WAYLAND_DISPLAY "$@"; }
sway_type() { (client wtype -k Shift_L); }
sway_do() { (client swaymsg --quiet "$1"); }

machine_run sway there WLR_BACKENDS=headless WLR_RENDERER=pixman sway --config /run/config
until_true test -S "$XDG_RUNTIME_DIR/sway"
until_true sway_do nop
probe_start 0 --allow-sleep
must says "idle 0" no

say "Idleness and input are seen."
machine_run reporter "$dir/probe" desktop
input_is_seen sway_type
must grep -q Wayland "$dir/reporter.log"

say "A window that inhibits idleness counts as presence, for as long as it does."
machine_run window client wev
until_true sway_do '[app_id=wev] focus'
until_true quiet -ge 2
must sway_do '[app_id=wev] inhibit_idle open'
must sway_type
until_true quiet -lt 1
for _ in 1 2 3 4; do
    sleep 1
    until_true quiet -ge 0
    must test "$answer" -eq 0
done
finish TERM window
until_true quiet -ge 2

say "The reporter ends with its session."
finish TERM sway
ends_with 0 reporter
must test "$(reports)" -eq 0
probe_stop

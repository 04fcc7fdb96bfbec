#!/bin/sh
# desktop.sh PROBE: tests the process that reports a desktop's idle time, under a real X server and
# with fakes of GNOME and KDE.
. tests/roles/limits/probe.sh
service=900 owner=1000

reporter_start() { machine_run "$1" as_user $owner "$dir/probe" desktop; } # NAME
has_reports() { [ "$(reports)" -eq "$1" ]; }
idle_set() { echo "$1" >"$dir/idle_ms.new" && mv "$dir/idle_ms.new" "$dir/idle_ms"; }

say "Without a desktop, the reporter says so."
reporter_start reporter
ends_with 6 reporter
must grep -q "no desktop" "$dir/reporter.log"

say "Under X11, the user's own worker sees idleness and input, also without logind."
xvfb_start
chown $owner "$XDG_RUNTIME_DIR"
probe_start $owner --allow-sleep
must says "idle 0" no
reporter_start reporter
input_is_seen xvfb_type
probe_stop

say "The package's worker, which is another user, sees them too."
logind_start
logind_session s1 $owner x11 active
probe_start $service
input_is_seen xvfb_type

say "A second reporter leaves at once. The report of one that was killed goes stale and is removed."
reporter_start second
ends_with 0 second
must has_reports 1
finish KILL reporter
must has_reports 1
until_true says "idle 0" no
stale=$(echo /dev/shm/gradmill-idle-*)
reporter_start reporter
until_true quiet -ge 3
must test ! -e "$stale"

say "A report that was removed comes back, and the reporter ends with its session."
rm /dev/shm/gradmill-idle-*
until_true has_reports 1
finish TERM xvfb
ends_with 0 reporter
must has_reports 0

say "Under Wayland, an X server is never believed."
xvfb_start
export XDG_SESSION_TYPE=wayland WAYLAND_DISPLAY=wayland-0
reporter_start reporter
ends_with 6 reporter

say "Mutter is."
export DBUS_SESSION_BUS_ADDRESS="unix:path=$dir/session-bus"
bus_start session-bus
idle_set 7200000
machine_run gnome /usr/bin/python3 tests/roles/limits/desktop_bus.py "$dir"
until_true bus_has session-bus org.gnome.Mutter.IdleMonitor
reporter_start reporter
until_true says "idle 0" 7200
idle_set 20
until_true says "idle 0" 0

say "GNOME is asked not to suspend for as long as a worker blocks sleep, which is no presence."
idle_set 3600000
ask "want 1 1"
until_true test -e "$dir/no-suspend"
ask "want 0 1"
until_true test ! -e "$dir/no-suspend"
until_true says "idle 0" 3600

say "A video counts as presence, and the owner's time begins when it ends."
for desktop in gnome kde; do
    touch "$dir/video-$desktop"
    until_true says "idle 0" 0
    rm "$dir/video-$desktop"
    until_true quiet -ge 1
    must test "$answer" -lt 3600
done

say "The reporter ends with Mutter."
finish TERM gnome
ends_with 0 reporter
must has_reports 0
probe_stop

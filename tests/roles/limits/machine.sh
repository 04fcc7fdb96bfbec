# Helpers that fake a desktop machine, with a system bus, a mock of logind and an X server. They
# need root, and build on tests/e2e/market.sh, which also ends their processes.
#
#   . tests/roles/limits/machine.sh
#   machine_isolate "$@"                   first of all
#   market_open "$1"
#   logind_start; xvfb_start               before the programs that are to find them
#   until_true inhibitors_are "block delay"; logind_sleep; logind_wake; xvfb_type
# shellcheck shell=sh disable=SC2154 # market.sh sets $dir.
machine_files=$PWD/tests/roles/limits

# Re-executes the script with a private /dev/shm, terminals and network. A worker sees every idle
# report, terminal and display server of its machine, so other tests would look like an active user.
machine_isolate() {
    if [ -z "${GM_MACHINE_ISOLATED:-}" ]; then
        unshare --mount --net true 2>/dev/null || { echo "only root can make namespaces" && exit 77; }
        GM_MACHINE_ISOLATED=yes exec unshare --mount --net sh "$0" "$@"
    fi
    ip link set lo up && mount -t tmpfs tmpfs /dev/shm && mount -t devpts -o newinstance devpts /dev/pts || exit 1
    for terminal in /dev/tty[0-9]*; do
        [ ! -e "$terminal" ] || { touch -a -t 200001010000 /dev/shm/tty && mount --bind /dev/shm/tty "$terminal"; } || exit 1
    done
    unset DISPLAY WAYLAND_DISPLAY XDG_SESSION_TYPE
    export DBUS_SYSTEM_BUS_ADDRESS=unix:path=/nonexistent DBUS_SESSION_BUS_ADDRESS=unix:path=/nonexistent
}

machine_needs() { # PROGRAM...
    for program; do
        command -v "$program" >/dev/null || { echo "$program is not installed" && exit 77; }
    done
}

# Starts any command in the background as NAME, like `start` in market.sh does for gradmill.
machine_run() { # NAME COMMAND...
    machine_name=$1
    shift
    "$@" >>"$dir/$machine_name.log" 2>&1 3>&- 4>&- &
    echo $! >"$dir/$machine_name.pid"
}

# ---- D-Bus and logind ----

# Starts a bus at $dir/NAME that is open to every user and starts no services.
bus_start() { # NAME
    machine_needs dbus-daemon dbus-send
    cat >"$dir/$1.conf" <<END
<busconfig><listen>unix:path=$dir/$1</listen><policy context="default">
<allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>
</policy></busconfig>
END
    machine_run "$1" dbus-daemon --nofork --config-file="$dir/$1.conf"
    until_true bus_has "$1" org.freedesktop.DBus
}

bus_has() { # BUS NAME
    dbus-send --bus="unix:path=$dir/$1" --print-reply --dest=org.freedesktop.DBus / \
        org.freedesktop.DBus.GetNameOwner "string:$2" >/dev/null 2>&1
}

# Starts the mock of logind. Its parameters are JSON, such as {"Refuses": true}, and `finish TERM
# logind` ends it.
# shellcheck disable=SC2120 # The parameters are optional.
logind_start() { # [PARAMETERS]
    /usr/bin/python3 -c 'import dbusmock' 2>/dev/null || { echo "python3-dbusmock is not installed" && exit 77; }
    export DBUS_SYSTEM_BUS_ADDRESS="unix:path=$dir/system-bus"
    [ -f "$dir/system-bus.pid" ] || bus_start system-bus
    machine_run logind /usr/bin/python3 -B -m dbusmock --system --logfile /dev/null \
        --template "$machine_files/logind.py" --parameters "${1:-{\}}"
    until_true logind_answers
}

logind_call() { # METHOD ARGUMENT...
    machine_method=$1
    shift
    machine_reply=$(dbus-send --system --print-reply=literal --dest=org.freedesktop.login1 /org/freedesktop/login1 \
        "org.freedesktop.DBus.Mock.$machine_method" "$@") && echo "${machine_reply#   }"
}

logind_answers() { logind_call Modes >/dev/null 2>&1; }

logind_set() { logind_call "$@" >/dev/null || fail "the mock of logind refused: $*"; }

# Prints the modes of the workers' inhibitors, sorted: "block delay", "delay" or nothing.
logind_inhibitors() { logind_call Modes; }

inhibitors_are() { machine_modes=$(logind_inhibitors) && [ "$machine_modes" = "$1" ]; }

logind_sleep() { logind_set Sleep boolean:true; }

logind_wake() { logind_set Sleep boolean:false; }

# Adds or changes a session. KIND is x11, wayland, tty, ssh or greeter, and STATE is active, locked,
# online (in the background) or closing.
logind_session() { logind_set Session "string:$1" "uint32:$2" "string:$3" "string:$4"; } # NAME UID KIND STATE

# ---- X11 ----

# Starts an X server, and sets DISPLAY and XDG_RUNTIME_DIR. `finish TERM xvfb` ends the session. The
# server listens only on an abstract socket, which is private to this network namespace.
xvfb_start() {
    machine_needs Xvfb xdotool
    mkdir -p "$dir/runtime"
    : >"$dir/display"
    machine_run xvfb Xvfb -displayfd 9 -screen 0 64x64x8 -noreset -nolisten unix -nolisten tcp -extension GLX 9>"$dir/display"
    until_true test -s "$dir/display"
    read -r machine_display <"$dir/display"
    export DISPLAY=":$machine_display" XDG_RUNTIME_DIR="$dir/runtime"
}

# Simulates a key press by the machine's owner.
xvfb_type() { xdotool key shift || fail "xdotool cannot reach the X server"; }

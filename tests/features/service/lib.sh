# Lets a test based on tests/e2e/market.sh run `gradmill service install`, and the systemd unit that
# it writes:
#
#   . tests/features/service/lib.sh
#   service_manager_start                      after market_open
#   "$gradmill" service install "$line" ...
#   service_do restart                         or start, stop or is-active
#
# The worker's output is in $dir/service.log and its process id in $dir/service.pid, so `runs
# service` and `pid_of service` work. It inherits only the variables that begin with GM_ or end in
# SAN_OPTIONS, DBUS_SYSTEM_BUS_ADDRESS, and those of libfaketime.
# shellcheck shell=sh disable=SC2154 # market.sh sets $dir and $gradmill.

service_tools=$PWD/tests/features/service

# Gives the test its own home folder, and puts fakes of systemctl and loginctl first on the PATH.
service_manager_start() {
    mkdir -p "$dir/home" "$dir/bin"
    ln -s "$service_tools/systemctl.py" "$dir/bin/systemctl"
    printf '#!/bin/sh\nexit 1\n' >"$dir/bin/loginctl"
    chmod +x "$dir/bin/loginctl"
    unset XDG_CONFIG_HOME XDG_STATE_HOME DISPLAY WAYLAND_DISPLAY
    export HOME="$dir/home" PATH="$dir/bin:$PATH" GM_TEST_SERVICE_DIR="$dir" USER=gradmill-owner
}

service_do() { systemctl --user "$@" gradmill-worker.service; }

# Runs gradmill and expects this exit code. `says` joins the output's lines, since a message may be
# wrapped anywhere.
run() { # CODE ARGUMENT...
    wanted=$1 code=0
    shift
    PATH=${tools:-$PATH} "$gradmill" "$@" >"$dir/said.log" 2>&1 || code=$?
    [ "$code" = "$wanted" ] || fail "$* ended with $code, and not with $wanted"
}
says() { tr -s '\n ' '  ' <"$dir/said.log" | grep -q -e "$1"; }
said() { says "$1" || fail "nothing was said of \"$1\""; }
unsaid() { ! says "$1" || fail "\"$1\" was said"; }

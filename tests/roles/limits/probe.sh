# Helpers for the test scripts that drive probe.c. Each takes the probe's path as its argument.
# shellcheck shell=sh disable=SC2154 # market.sh sets $dir.
. tests/e2e/market.sh
. tests/roles/limits/machine.sh
machine_isolate "$@"
market_open true # These stories need a folder and processes, but no keys.
# Copy the probe, since other users run it too and may have no access to the build folder.
chmod 755 "$dir" && cp "$1" "$dir/probe" && mkfifo "$dir/questions" "$dir/answers" || exit 1
# D-Bus admits only users that it can look up, so add ours to a copy of /etc/passwd that only this
# mount namespace sees.
{ cat /etc/passwd && for user in 900 1000 1001; do echo "user$user:x:$user:$user::/:/bin/false"; done; } >"$dir/passwd"
mount --bind "$dir/passwd" /etc/passwd || exit 1

as_user() { # UID COMMAND...
    user=$1
    shift
    exec setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
}

probe_start() { # UID [--allow-sleep]
    user=$1
    shift
    as_user "$user" "$dir/probe" "$@" <"$dir/questions" >"$dir/answers" 2>>"$dir/probe.log" &
    echo $! >"$dir/probe.pid"
    exec 3>"$dir/questions" 4<"$dir/answers"
}

probe_stop() {
    exec 3>&- 4<&-
    ends_with 0 probe
}

ends_with() { # CODE NAME
    until_true has_ended "$2"
    finish 0 "$2"
    [ "$code" -eq "$1" ] || fail "$2 ended with $code, expected $1"
}

has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$(pid_of "$1")/status"; }

ask() { { echo "$1" >&3 && read -r answer <&4; } || fail "the probe has ended"; }

says() { ask "$1" && [ "$answer" = "$2" ]; }

must() { "$@" || fail "not true: $* (the last answer was '${answer:-}')"; }

# Succeeds if the idle time, as of LATER seconds from now, is known and compares with SECONDS as
# given.
quiet() { # -ge|-lt SECONDS [LATER]
    ask "idle ${3:-0}"
    case $answer in no | unknown) return 1 ;; esac
    test "$answer" "$1" "$2"
}

# Repeats a command that simulates input, until the probe's idle time has dropped.
input_is_seen() { # COMMAND...
    until_true quiet -ge 3
    until_true quiet_after "$@"
}

quiet_after() { "$@" && quiet -lt 2; }

reports() { find /dev/shm -name 'gradmill-idle-*' | wc -l; }

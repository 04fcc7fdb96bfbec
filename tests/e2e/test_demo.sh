#!/bin/sh
# `gradmill demo` must have the same outcome whatever the timing: beside 16 busy processes, and
# while any of its processes is suspended for longer than the heartbeat timeout or a client's
# default timeout.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
patience_s=${GM_E2E_PATIENCE_S:-1700}
market_open "$1"
random=${GM_E2E_SEED:-1}
hash=

demo_start() { # NAME
    story=$1
    start "$story" demo --steps 4 --workers 2 --dir "$dir/$story"
    demo=$(pid_of "$story")
}

demo_runs() { grep -qs '^State:.[^Z]' "/proc/$demo/status"; }

told() { grep -q "$1" "$dir/$story.log"; }

demo_check() {
    wait "$demo" || fail "$story: the demo ended with $?"
    rm "$dir/$story.pid"
    told '^! worker-1 was killed' || fail "$story: nobody was killed"
    grep -q 'gradient . is ready again' "$dir/$story/broker.log" || fail "$story: no task was reissued"
    told '^liar  *unpaid: an audit proved' || fail "$story: the liar was not caught"
    "$gradmill" verify "$dir/$story"/broker/fraud/* >/dev/null || fail "$story: the fraud proof does not hold"
    hash=${hash:-$(sed -n 's/^alone  *//p' "$dir/$story.log")}
    told "^market  *${hash:?}\$" || fail "$story: other weights than $hash"
    say "ok: $story"
}

processes() { # [PATTERN of their command lines]
    for pid in "$demo" $(cat "/proc/$demo"/task/*/children 2>/dev/null); do
        ! tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline" | grep -q -e "${1:-.}" || echo "$pid"
    done
}

is_there() { [ -n "$(processes "$1")" ] || ! demo_runs; }

stop_for() { # SECONDS PID...
    seconds=$1
    shift
    kill -STOP "$@" 2>/dev/null || return 0
    sleep "$seconds"
    kill -CONT "$@" 2>/dev/null || true
}

for i in $(seq 16); do
    sh -c 'while :; do :; done' &
    echo $! >"$dir/busy-$i.pid"
done
for i in 1 2 3; do
    demo_start "busy-run-$i"
    demo_check
done
for i in $(seq 16); do
    finish KILL "busy-$i"
done

# disturbed NAME SECONDS WHO WHEN: runs the demo, and suspends the process WHO for SECONDS as soon
# as the process WHEN has started.
disturbed() {
    demo_start "$1"
    until_true is_there "$4"
    # shellcheck disable=SC2046 # process ids
    stop_for "$2" $(processes "$3")
    demo_check
}
disturbed demo-at-first 20 ' demo ' house.key
disturbed demo-at-the-kill 5 ' demo ' 'lie crash'
disturbed demo-at-the-lie 5 ' demo ' 'lie scaled'
disturbed broker-at-first 25 ' broker --listen' ' broker --listen'
disturbed broker-at-the-lie 45 ' broker --listen' 'lie scaled'
disturbed house 5 house.key house.key
disturbed worker 5 worker-2.key worker-2.key
disturbed victim 5 'lie crash' 'lie crash'
disturbed liar 10 'lie scaled' 'lie scaled'

# Kill the demo's crashing worker from outside. It has then almost never held a lease, and the demo
# must not claim that it had.
demo_start victim-killed
until_true is_there 'lie crash'
# shellcheck disable=SC2046 # process ids
kill -KILL $(processes 'lie crash') 2>/dev/null || true
demo_ended() { ! demo_runs; }
until_true demo_ended
if told 'worker-1 ended before it had a lease'; then rm "$dir/$story.pid"; else demo_check; fi

for i in 1 2 3; do
    demo_start "random-$i"
    while demo_runs; do
        ! late || fail "$story: the demo does not end"
        random=$(((random * 1103515245 + 12345) % 2147483648))
        sleep "0.$((random / 65536 % 4))"
        # shellcheck disable=SC2046
        set -- $(processes)
        [ $# -gt 0 ] || continue
        shift $((random / 1024 % $#))
        stop_for $((random / 16777216 % 3)) "$1"
    done
    demo_check
done

#!/bin/sh
# Tests workers on a bad network link, with 100 ms of delay each way and 2 % packet loss. One worker
# changes its address. Then the link is cut until every worker has dropped its connection and failed
# to reconnect, and the broker is restarted. Every worker must resume without losing trust, and the
# weights must match those of local training. The hosts are network namespaces.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
line=$2

skip() {
    say "skipped: $*"
    exit 77
}

host() { echo "gradmill-$$-$1"; }

go_to() { inside="ip netns exec $(host "$1")"; }

hosts_make() {
    command -v ip >/dev/null || skip "there is no ip (Debian: iproute2)"
    for name in broker house a b; do
        ip netns add "$(host $name)" 2>"$dir/ip.log" ||
            skip "no network namespaces here: $(cat "$dir/ip.log")"
        hosts="$hosts $(host $name)"
    done
    # shellcheck disable=SC2086 # a list
    "$line" 100 2 $hosts >"$dir/line.log" 2>&1 &
    echo $! >"$dir/line.pid"
    until_true line_ready
}

line_ready() {
    grep -q ready "$dir/line.log" && return 0
    runs line || skip "no devices in network namespaces here: $(cat "$dir/line.log")"
    return 1
}

address_give() { # HOST NUMBER
    ip -n "$(host "$1")" address flush dev line
    ip -n "$(host "$1")" address add "10.77.0.$2/24" dev line
    ip -n "$(host "$1")" link set line up
    ip -n "$(host "$1")" link set lo up
}

# Prints the size of a worker's receipts in bytes. Counting files would not do, since a run appends
# to one.
receipts() { cat "$dir/$1"/receipts/* 2>/dev/null | wc -c; }

works_since() { [ "$(receipts "$1")" -gt "$(cat "$dir/$1.before")" ]; }

work_await() { # WORKER...
    start_s=$(date +%s)
    for name; do
        receipts "$name" >"$dir/$name.before"
    done
    for name; do
        until_true works_since "$name"
    done
    took_s=$(($(date +%s) - start_s))
}

back_expect() { # WORKER...
    work_await "$@"
    say "ok: $*: back at work after $took_s s"
}

complaints() { grep -c 'cannot connect' "$dir/$1.log"; }

complains_anew() { [ "$(complaints "$1")" -gt "$(cat "$dir/$1.complaints")" ]; }

job_write far 12 4 0.2
train_alone far
hosts_make
address_give broker 1
address_give house 2
address_give a 3
address_give b 4
address=tcp://10.77.0.1:$port
go_to broker
broker_start --heartbeat 2s
for name in house a b; do
    go_to $name
    worker_start $name
done
go_to broker # so does who asks
job_submit far
work_await house a b

address_give a 5
back_expect a
grep -Eq 'no heartbeat: reconnecting|Timed out' "$dir/a.log" || fail "a did not say why it was away"

for name in house a b; do
    complaints $name >"$dir/$name.complaints" || true
done
kill -USR1 "$(pid_of line)"
finish KILL broker
broker_start --heartbeat 2s
for name in house a b; do
    until_true complains_anew $name
done
kill -USR2 "$(pid_of line)"
back_expect house a b

job_wait
same_params "a bad line"
[ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"
! grep -E 'was wrong|banned' "$dir/broker.log" || fail "an honest key lost trust"

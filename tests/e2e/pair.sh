# shellcheck shell=sh
# Helpers for failover tests with two brokers, `one` at $first and `two` at $second, on a PostgreSQL
# primary and its replica. The brokers share a folder of blobs, but each has its own ledger.db and
# transparency log.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/../roles/broker/postgres_server.sh"

pair_close() {
    result=$?
    postgres_stop immediate
    replica_stop
    (exit "$result")
    market_close
}

pair_open() {
    market_open "$1"
    trap pair_close EXIT
    postgres_start "$dir"
    replica_start
    first=$address
    port=$((port + 2))
    while port_taken "$port"; do
        port=$((port + 2))
    done
    second=tcp://127.0.0.1:$port
    address=$first,$second
}

# pair_start NAME [OPTIONS]: starts broker `one` or `two`, with only the other's address in
# --others.
pair_start() {
    name=$1 listen=$first other=$second
    shift
    [ "$name" = one ] || listen=$second other=$first
    : >"$dir/$name.log"
    # shellcheck disable=SC2086 # options
    start "$name" broker --open --listen "$listen" --others "$other" --segments "$segments" --key "$dir/broker.key" --house "$dir/house.key.pub" \
        --heartbeat 400ms --price 1 --json --store "$postgres_both" --standby --dir "$dir/broker" \
        --log "$dir/$name-log" $broker_options "$@"
}

has_said() { # NAME TEXT
    grep -q "$2" "$dir/$1.log" && return 0
    runs "$1" || fail "$1 ended before it said: $2"
    return 1
}

says() { until_true has_said "$@"; }

is_active() { says "$1" '"event":"ready"'; }

credit() { operate credit "$dir/$1.key.pub" "$2" --json >/dev/null || fail "a credit of $2 was refused"; }

balance_is() { # KEY CREDITS
    balance=$(account_of "$1" free)
    [ "$(add "$balance")" = "$(add "$2")" ] || fail "$1 has $balance credits, and not $2"
}

log_holds() {
    "$gradmill" log verify "$dir/$1/public" >"$dir/verified.txt" 2>&1 || fail "$1: $(cat "$dir/verified.txt")"
}

# Runs each broker in turn as the active one, and checks that it shows this balance and has a valid
# transparency log.
both_agree() { # KEY CREDITS
    for name in one two; do
        [ ! -f "$dir/$name.pid" ] || finish TERM "$name"
    done
    for name in two one; do
        pair_start "$name"
        is_active "$name"
        balance_is "$1" "$2"
        finish TERM "$name"
        log_holds "$name-log"
    done
    say "ok: both brokers start, and $1 has $2 credits"
}

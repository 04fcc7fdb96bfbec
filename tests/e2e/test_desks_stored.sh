#!/bin/sh
# Checks that a database written by two brokers of an earlier version loads completely, with its
# jobs, accounts and all that passed between the partitions. The sample in tests/stored/ has the
# keys, and the output of pg_dump --inserts after a run of test_desks.sh.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../e2e/market.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/../roles/broker/postgres_server.sh"
market_open "$1"
trap 'result=$?; postgres_stop immediate; (exit $result); market_close' EXIT
postgres_start "$dir"
tar -xJf "$(dirname "$0")/../stored/${sample:-store6-partitions}.txz" -C "$dir" || fail "the sample cannot be unpacked"
"$postgres_bin/psql" -q -v ON_ERROR_STOP=1 -f "$dir/database.sql" "$postgres_url" >"$dir/psql.txt" || fail "the sample does not fit"

first=$port
port=$((port + 2))
while port_taken "$port"; do
    port=$((port + 2))
done
address=tcp://127.0.0.1:$first,tcp://127.0.0.1:$port
for at in "$first" "$port"; do
    : >"$dir/broker-$at.log"
    start "broker-$at" broker --open --listen "tcp://127.0.0.1:$at" --key "$dir/broker.key" --house "$dir/house.key.pub" \
        --price 1 --json --store "$postgres_url" --desks 2 --others "$address" --dir "$dir/state-$at"
    until_true grep -q '"event":"ready"' "$dir/broker-$at.log"
done

ask status --json >"$dir/jobs.txt" || fail "no status"
[ "$(grep -c '"state":"done"' "$dir/jobs.txt")" -eq 2 ] || fail "there are not two jobs: $(cat "$dir/jobs.txt")"
# Half of this balance came from the other partition when the second job was submitted.
account=$(ask account --json | sed -n 1p | text_field free)
[ "$account" = "${credits:-999.999998873}" ] || fail "the account has $account"
is_migrated() {
    [ "$(server_ask "$postgres_port" "SELECT version FROM $1.gradmill_broker")" = 24 ]
}
until_true is_migrated public
until_true is_migrated public_desk_2
say "ok: two jobs, and one account"

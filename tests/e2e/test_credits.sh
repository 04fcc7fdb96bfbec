#!/bin/sh
# Follows credits through the ledger: the operator deposits them, a job that is at first short of
# them pays its workers, and they are withdrawn. Every ledger entry can be saved and read, and the
# balances add up.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

waits_for_credits() { job_text text | grep -q 'waits for credits'; }

job_write paid 6 2 0.2
train_alone paid
broker_start --price 1000000 --fee 10% --currency pearls
worker_start house
worker_start a --min-price 999999.5
worker_start greedy --min-price 1000001

ask credit "$dir/requester.key.pub" 5 2>"$dir/refused.txt" && fail "a requester made credits"
grep -q "only the operator" "$dir/refused.txt" || fail "the refusal says: $(cat "$dir/refused.txt")"
operate credit "$dir/requester.key.pub" 1 --note "$(printf %064d 0)" 2>&1 | grep -q '64 bytes' || fail "a long note is cut"
operate credit "$dir/requester.key.pub" 100.5 --note "invoice <17>" >/dev/null || fail "no credits came in"
ask submit "$dir/paid.json" --budget 101 2>"$dir/refused.txt" && fail "more was spent than there is"
grep -q '100.5 pearls are available' "$dir/refused.txt" || fail "the refusal says: $(cat "$dir/refused.txt")"

job=$(ask submit "$dir/paid.json" --budget 0.00001 --json 2>"$dir/told.txt" | text_field job)
[ -n "$job" ] || fail "no job was submitted: $(cat "$dir/told.txt")"
grep -q 'about .* pearls at today' "$dir/told.txt" || fail "no word about its cost: $(cat "$dir/told.txt")"
until_true waits_for_credits
ask status "$job" --json | grep -q '"waits":true,"waiting":"waits for credits.*"needs_credits":true,"needs_owner":false' ||
    fail "the status has no reasons: $(ask status "$job" --json)"
ask budget "$job" 90 >/dev/null || fail "the budget was refused"
job_wait
same_params "a job that had waited for credits"

# The balances of buyer, worker and operator must add up to what was deposited.
requester=$(account_of requester free)
worker=$(account_of a held)
house=$(account_of "" free)
[ "$(add "$requester" "$worker" "$house")" = 100.500000000 ] ||
    fail "requester $requester, worker $worker and house $house do not add up to 100.5"
[ "$(add "$worker")" != 0.000000000 ] || fail "the worker has earned nothing"
[ "$(account_of greedy earned)" = 0 ] || fail "who asked for more than the price has worked"

# Every ledger entry is shown as text, and saved as a signed token that can be verified on its own.
ask account --keep "$dir/entries" >"$dir/account.txt" || fail "no account"
grep -q 'credit .* 100.5 .*invoice <17>' "$dir/account.txt" || fail "the account shows: $(cat "$dir/account.txt")"
grep -q 'pearls available' "$dir/account.txt" || fail "the currency has no name"
for entry in "$dir"/entries/*.cose; do
    "$gradmill" verify "$entry" --key "$dir/broker.key.pub" >/dev/null || fail "$entry is not valid"
done

operate debit "$dir/requester.key.pub" 200 2>/dev/null && fail "more went out than there is"
operate debit "$dir/requester.key.pub" "$requester" >/dev/null || fail "nothing went out"
[ "$(account_of requester free)" = 0 ] || fail "credits that went out are still there"

# The transparency log must be valid, and must contain the entries that the buyer saved.
finish TERM broker
public=$dir/broker/log/public
"$gradmill" log verify "$public" --entries "$dir/entries" >"$dir/log.txt" 2>&1 ||
    fail "the public log: $(cat "$dir/log.txt")"
say "ok: credits came in, were earned, and went out"

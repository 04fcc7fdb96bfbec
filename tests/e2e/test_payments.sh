#!/bin/sh
# Tests the end of an operator's month: the list of what is due, its booking however the file was
# saved and however often it is tried, and statements that agree with the ledger.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
command -v python3 >/dev/null || { say "skipped: there is no python3"; exit 77; }
market_open "$(realpath "$1")"
cd "$dir" || exit 1

is() { python3 -c "import sys; from decimal import Decimal as D; sys.exit(not ($*))"; }
balance() { operate account --all --json | grep "$(key_hex "$1")" | text_field "$2"; }
paid() { operate account "$1.key.pub" --from 2000 --json | tail -n 1 | text_field debit; }
booking() { # CODE TEXT FILE
    code=0
    operate debit --from "$3" >booking.txt 2>&1 || code=$?
    if [ $code -ne "$1" ] || ! tr '\n' ' ' <booking.txt | tr -s ' ' | grep -q -e "$2"; then
        fail "$3 ends with $code: $(cat booking.txt)"
    fi
}

# Beyond twenty tasks' worth, pay leaves escrow at once.
job_write job 20 4 0
broker_start --closed --price 2000000000 --fee 10% --currency 'euros; net' --replay-first 0
key_make a
key_make b
for member in a:desk-1 b:@home requester:vision; do
    operate members add "${member%:*}.key.pub" --name "${member#*:}" >/dev/null || fail "no member"
done
operate credit vision 100000 --note '=1+1, "invoice"' >/dev/null 2>&1 || fail "no credits"
operate credit desk-1 5000 >/dev/null 2>&1 || fail "no bought credits"
worker_start house
worker_start a
worker_start b
until is "D('0$(balance a due)') >= 2 and D('0$(balance b due)') >= 2"; do
    ! late || fail "not both providers have earned"
    job=$(ask submit job.json --budget 2000 --json 2>/dev/null | text_field job)
    job_wait
done
operate status >status.txt
grep -q "^$(key_hex a) .* desk-1 " status.txt || fail "no worker's name: $(cat status.txt)"
grep -q ' job  by vision' status.txt || fail "no owner: $(cat status.txt)"
for name in a b house; do finish TERM $name; done
operate members remove @home >/dev/null 2>&1
for who in @home "$(key_hex b | cut -c 1-16)"; do
    operate account "$who" | grep -q "$(key_hex b)" || fail "the removed member $who is not found"
done
operate account >operator.txt
grep -q '^  fee  *[0-9]' operator.txt || fail "the operator's fees are not summed up"
! grep -q 'earned in all' operator.txt || fail "$(cat operator.txt)"
! ask account --all >/dev/null 2>&1 || fail "a buyer sees all accounts"

operate account --all --csv >pay.csv || fail "no list"
due_a=$(balance a due) due_b=$(balance b due)
[ "$(wc -l <pay.csv)" -eq 3 ] || fail "the list is $(cat pay.csv)"
grep -q ",'@home," pay.csv || fail "a name can be a formula"
is "0 <= D('$(balance a free)') - 5000 - D('$(sed -n 's/.*,desk-1,\([0-9.]*\),.*/\1/p' pay.csv)') < D('0.01')" ||
    fail "the list does not have just the earnings: $(cat pay.csv)"
say "ok: the list has earnings, without bought credits"

# A file that is in doubt books nothing, not even its good rows.
for edit in '3s/,[0-9.]*,"euros/,"1,234","euros/' '3s/,[0-9.]*,"euros/,1.234,"euros/' '3s/,[0-9.]*,"euros/,-1,"euros/' \
    '3s/,[0-9.]*,"euros/,,"euros/' '3s/\.\(..,"euros\)/,\1/' '3s/,[0-9a-f]\{64\},/,1.23E+63,/' '3s/^[^,]*/17/' '3s/.,"euros.*//' 2p '3s/"euros/"dollars/'; do
    sed "$edit" pay.csv >bad.csv
    booking 3 'nothing was booked: bad.csv:3: ' bad.csv
done
[ -z "$(paid a)$(paid b)" ] || fail "a damaged file was booked"

head -n 2 pay.csv >first.csv
booking 0 'in 1 payment; 0 had been' first.csv
finish KILL broker
broker_start
booking 0 'in 1 payment; 1 had been' pay.csv
python3 - <<'END'
import csv
header, *rows = csv.reader(open("pay.csv"))
rows = [[row[4], row[3].rstrip("0").rstrip(".").replace(".", ","), row[1].upper(), row[0].capitalize(), "IBAN"]
        for row in reversed(rows)]
header = ["Currency", "Amount", "Key", "Reference", "Bank"]
for name, encoding, delimiter in ("excel", "utf-8-sig", ";"), ("unicode", "utf-16", "\t"), ("quoted", "cp1252", ","):
    with open(f"{name}.csv", "w", encoding=encoding, newline="") as out:
        csv.writer(out, delimiter=delimiter).writerows([["Löhne"], [], header, *rows, ["", "9", "", "Sum", ""]])
END
for file in pay excel unicode quoted; do booking 0 'in 0 payments; 2 had been' $file.csv; done
sed '2s/,[0-9.]*,"euros/,"1,000.50","euros/' pay.csv >edited.csv
booking 7 '1000.5 .* booked before, with another amount' edited.csv
sed 's/^pay-/pay-again-/' pay.csv >again.csv
booking 7 'unpaid earnings do not cover it.* refused 2 of 2' again.csv
[ "$(paid a) $(paid b)" = "-$due_a -$due_b" ] || fail "$due_a and $due_b were due, but $(paid a) and $(paid b) are booked"
[ "$(operate account --all --csv | wc -l)" -eq 1 ] || fail "something is still due"
say "ok: each payment is booked once"

for who in a b requester broker; do
    operate account $who.key.pub --from 2000-01 --json >whole.json
    operate account $who.key.pub --to 1999-12-31 --json >early.json
    operate account $who.key.pub --from 2100 --json >late.json
    operate account $who.key.pub --from 2000-01-01 --to 2099 --csv >statement.csv
    python3 - <<'END' || fail "the statements of $who differ from the ledger"
import collections, csv, json
from decimal import Decimal as D
(account, *entries, whole), (_, early), (_, late) = (
    [json.loads(line) for line in open(f"{name}.json")] for name in ("whole", "early", "late"))
assert D(whole["closing"]) == D(account["free"]) + D(account["held"]) == D(late["opening"]) == D(late["closing"]) > 0
assert whole["opening"] == early["closing"] == "0" and early["to"] == "1999-12-31" and not late["sums"]
rows = list(csv.DictReader(open("statement.csv")))
for items in [(entry["item"], entry["credits"]) for entry in entries], [(row["kind"], row["amount"]) for row in rows]:
    sums = collections.Counter()
    for item, amount in items:
        sums[item] += D(amount)
    assert {item: total for item, total in sums.items() if total} == {k: D(v) for k, v in whole["sums"].items()}
assert D(whole["sums"].get("pay", 0)) == D(account["earned"])
assert all(row["currency"] == "euros; net" and not row["note"].startswith("=") for row in rows)
END
done
for period in '--from 2027-02-30' '--to 01/02/2027' '--from 2027-02 --to 2027-01-31'; do
    # shellcheck disable=SC2086 # several words
    ask account $period >/dev/null 2>&1
    [ $? -eq 2 ] || fail "$period is taken"
done
say "ok: statements agree with the ledger"

#!/bin/sh
# A `data add` that fails, is stopped or is killed leaves none of its records, and keeps the dataset
# that it was to replace.
# shellcheck disable=SC2119 # none of the arguments
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
cd "$dir" || exit 1

data() { "$gradmill" data "$@" --dir site; }
files() { find site/private | sort; }
has_copied() { [ "$(find site/private/blobs -type f | grep -c '/[0-9a-f]\{64\}$')" -ge 4 ]; }
is_clean() { [ "$(files)" = "$before" ]; }
clean_check() {
    is_clean || fail "$1 leaves $(files)"
    [ "$(data show --json | text_field card)" = "$card" ] || fail "$1 has changed the dataset"
    say "ok: $1"
}
is_uncommitted() {
    [ -d site/private/changing ] && [ -z "$(ls -A site/private/changing)" ] && diff -r sets site/private/sets >/dev/null
}

# Halts a `data add` at a moment when it has copied records. One that gets too far is tried again.
add_halt() { # NAME
    until late; do
        start adder data add "$1" new.csv --policy policy.json --dir site
        while kill -STOP "$(pid_of adder)" 2>/dev/null && ! has_copied && [ ! -s adder.log ]; do
            kill -CONT "$(pid_of adder)"
            sleep 0.01
        done
        has_copied && is_uncommitted && return
        finish KILL adder
        rm -rf site adder.log && cp -rp start site
    done
    fail "no import was seen halfway"
}

table_make() { awk -v rows="$1" 'BEGIN { print "person,x,target"; for (i = 0; i < rows; i++) print i "," i % 99 "," i % 2 }'; }
table_make 10 >old.csv
table_make 150000 >new.csv
cat >policy.json <<END
{ "buyers": ["$(key_hex requester)"], "epsilon": 1, "delta": 1e-5, "classes": 2, "columns": { "x": [0, 99] } }
END
card=$(data add kept old.csv --policy policy.json --json | text_field card)
before=$(files)
cp -rp site start
cp -rp site/private/sets sets

PYTHONPATH=$here/../../examples/private python3 -B -c 'import make_pictures as make
make.folder_write("arrays", 10, 90)' || fail "no pictures"
rm arrays/people.txt
! data add other arrays --policy policy.json 2>said.txt || fail "records without people were added"
grep -q people.txt said.txt || fail "$(cat said.txt)"
clean_check "a failure"

add_halt kept
kill -TERM "$(pid_of adder)"
finish CONT adder
[ "$code" = 9 ] || fail "the stopped command ended with $code"
clean_check "a stop"
rm adder.log

broker_start
for next in "data show" "data remove other" "data key" worker; do
    add_halt other
    data show >/dev/null || fail "the datasets cannot be shown during an import"
    has_copied || fail "the records of a running import were deleted"
    finish KILL adder
    if [ "$next" = worker ]; then
        worker_start site
        until_true grep -q 'slot 0' site.log
        finish TERM site
    else
        # shellcheck disable=SC2086 # several words
        "$gradmill" $next --dir site >said.txt 2>&1
    fi
    rm -rf site/private/key site/private/key.pub site/private/budgets
    clean_check "a kill, and then $next"
done

# These are the states after a kill while a finished dataset moves into place, while a folder is
# written without a draft, as earlier releases did, and while a worker tokenizes texts.
mkdir site/private/changing
cp -rp site/private/sets/kept site/private/changing/
rm site/private/sets/kept/set
data show >/dev/null
clean_check "a kill while the dataset moves"
mkdir site/private/sets/half site/private/sets/kept/reading
cp old.csv site/private/sets/half/names
cp old.csv site/private/sets/kept/reading/texts.jsonl
data remove kept || fail "the dataset cannot be removed"
[ -z "$(find site/private -type f)" ] || fail "a removal leaves $(files)"

# A column's name stays text on a terminal.
printf 'person,\033[2J\302\233x,target\n1,2,0\n2,3,1\n' >odd.csv
sed 's/"x"/"\\u001b[2J\\u009bx"/' policy.json >odd.json
{ data add odd odd.csv --policy odd.json >/dev/null && data show | grep -qF '?[2J?x'; } || fail "a column's name is not shown as text"

# A signal also ends a command that has gone on to follow its table.
start follower data add table old.csv --policy policy.json --follow --dir site
until_true grep -q '^table:' follower.log
finish TERM follower
[ "$code" = 9 ] || fail "the follower ended with $code"

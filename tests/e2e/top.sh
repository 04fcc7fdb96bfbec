# shellcheck shell=sh disable=SC2154 # market.sh and the story set the variables
# Helpers that read `gradmill top` and a worker's HTTP pages. Source market.sh first.

# value WORKER EXPRESSION: prints the value of a Python expression over the fields of `top --json`.
# D() converts an amount to an exact decimal.
value() {
    "$gradmill" top --dir "$dir/$1" --json 2>/dev/null >"$dir/top.json" &&
        python3 -c 'import decimal, json, sys
print(eval(f"({sys.argv[1]})", {"D": decimal.Decimal, **json.load(sys.stdin)}))' "$2" <"$dir/top.json"
}
holds() { [ "$(value "$@")" = True ]; }
check() { holds "$@" || fail "not so: $2: $(cat "$dir/top.json")"; }
shows() { COLUMNS=400 "$gradmill" top --dir "$dir/$1" | grep -q -e "$2"; }
serves() { # PATH PATTERN: of the worker a, whose --http is $page
    python3 -c 'import sys, urllib.request as u
print(u.build_opener(u.ProxyHandler({})).open(sys.argv[1]).read().decode())' "http://$page$1?token=$(cat "$dir/a/page.token")" >"$dir/page.txt" &&
        grep -q -e "$2" "$dir/page.txt"
}

#!/bin/sh
# The system watches the connection that nng has made for a Windows worker, so that a dead link ends. In a console, `top`
# draws until Ctrl-C.
#
#   worker.sh ZIP LINUX-PROGRAM
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/windows/zip.sh
. tests/windows/zip.sh
market_open "$2"
zip_open "$1" "$dir"
# shellcheck disable=SC2119 # It needs no option.
broker_start
gradmill=$exe
worker_start guest --device cpu
until_true grep -q 'no task' "$dir/guest.log"

# Left alone, the first keepalive would be sent after two hours.
is_watched() {
    ss -Htno state established "( dport = :${address##*:} )" >"$dir/sockets.log"
    grep -Eq 'keepalive,[0-9.]+(sec|ms)' "$dir/sockets.log"
}
until_true is_watched

# Wine's console moves and hides the cursor between letters.
drawn_twice() { [ "$(sed 's/\x1b\[?25[hl]//g' "$dir/top.log" | grep -a -o 'cpu' | wc -l)" -ge 2 ]; }
: >"$dir/top.log"
{ (until_true drawn_twice); printf '\003'; } |
    SHELL=/bin/sh script -qefc "stty cols 120 rows 40 && exec '$exe' top --dir '$dir/guest'" "$dir/top.log" >/dev/null ||
    fail "top ended with $?"
drawn_twice || fail "top did not draw twice"
# A console gets each letter whole.
SHELL=/bin/sh script -qefc "stty cols 200 rows 40 && exec '$exe' key new '$dir/clé.key'" "$dir/key.log" >/dev/null </dev/null
sed 's/\x1b\[?25[hl]//g' "$dir/key.log" | grep -aq 'clé.key' || fail "the console has garbled a letter"
"$exe" finish --dir "$dir/guest" >/dev/null || fail "the worker was not told to finish"
wait "$(pid_of guest)" || fail "the worker ended with $?"

#!/bin/sh
# Checks that a Windows worker's nng connection has TCP keepalives, so that a dead link is noticed,
# and that `top` redraws in a console until Ctrl-C.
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

# Succeeds if the keepalive timer is within seconds. By default it would be two hours.
is_watched() {
    ss -Htno state established "( dport = :${address##*:} )" >"$dir/sockets.log"
    grep -Eq 'keepalive,[0-9.]+(sec|ms)' "$dir/sockets.log"
}
until_true is_watched

# Strip the escape codes with which Wine's console hides and shows the cursor between letters.
drawn_twice() { [ "$(sed 's/\x1b\[?25[hl]//g' "$dir/top.log" | grep -a -o 'cpu' | wc -l)" -ge 2 ]; }
: >"$dir/top.log"
{ (until_true drawn_twice); printf '\003'; } |
    SHELL=/bin/sh script -qefc "stty cols 120 rows 40 && exec '$exe' top --dir '$dir/guest'" "$dir/top.log" >/dev/null ||
    fail "top ended with $?"
drawn_twice || fail "top did not draw twice"
# A console must get each multi-byte UTF-8 character in one piece.
SHELL=/bin/sh script -qefc "stty cols 200 rows 40 && exec '$exe' key new '$dir/clé.key'" "$dir/key.log" >/dev/null </dev/null
sed 's/\x1b\[?25[hl]//g' "$dir/key.log" | grep -aq 'clé.key' || fail "the console has garbled a letter"
"$exe" finish --dir "$dir/guest" >/dev/null || fail "the worker was not told to finish"
wait "$(pid_of guest)" || fail "the worker ended with $?"

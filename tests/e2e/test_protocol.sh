#!/bin/sh
# Upgrades a market to another protocol number in the middle of a job. The second argument is the
# program with a higher number. Refused workers must stay up and say why, and the job must end with
# the weights of `train` once all have upgraded.
# shellcheck disable=SC2119 # none of the arguments
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
earlier=$1 later=$2
mode_choose segments
ours="upgrade your gradmill" theirs="the broker's operator has to upgrade"

top_says() { "$gradmill" top --dir "$dir/$1" 2>&1 | tr -s ' \n' ' ' | grep -qF "$2"; } # WORKER TEXT
tray_says() { # WORKER TEXT
    python3 - "$dir/$1/control" <<'END' | grep -F "$2" | grep -q '"troubled": *true'
import socket, sys
with socket.socket(socket.AF_UNIX) as control:
    control.connect(sys.argv[1])
    control.sendall(b"glance\n")
    print(control.makefile().read())
END
}
is_refused() { # WORKER TEXT
    until_true top_says "$1" "$2"
    until_true tray_says "$1" "$2"
    runs "$1" || fail "$1 has ended"
    "$gradmill" top --json --dir "$dir/$1" | grep -q "\"warnings\":[^]]*$2" || fail "$1 has no warning to alert on"
    grep -qF "$2" "$dir/$1.log" || fail "$1 does not log why it is refused"
}
buyer_refused() { # TEXT VERB...
    text=$1 code=0
    shift
    ask "$@" >"$dir/asked.txt" 2>&1 || code=$?
    [ $code -eq 3 ] || fail "$1 ends with $code"
    grep -qF "$text" "$dir/asked.txt" || fail "$1 says $(cat "$dir/asked.txt")"
}
has_worked() { tokens_count "$1" attestation && [ "$kept" -gt 0 ]; }

job_write job 2000 2 0
train_alone job
broker_start
worker_start house
worker_start slow
line=$(operate invite --role worker --json | text_field line)

# A provider who upgrades early waits for the operator, also with an invitation that is still unused.
gradmill=$later
start early worker --join "$line" --dir "$dir/early" --threads 1
is_refused early "$theirs"
buyer_refused "$theirs" submit "$dir/job.json"
buyer_refused "$theirs" submit "$dir/job.json" --dry-run
worker_start timed --for 2s
code=0
wait "$(pid_of timed)" || code=$?
[ $code -eq 0 ] || fail "a refused worker ends its time with $code"

gradmill=$earlier
start waiting submit "$dir/job.json" --out "$dir/awaited" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
job=job
until_true job_at 1
stop_at_work slow
finish TERM broker
gradmill=$later
broker_start
kill -CONT "$(pid_of slow)"
gradmill=$earlier
is_refused slow "$ours"
is_refused house "$ours"
top_says house "state outdated" || fail "the state is not outdated"
[ "$(grep -c "key $(key_hex slow) is refused" "$dir/broker.log")" -eq 1 ] || fail "the broker does not name a refused key once"
buyer_refused "$ours" status
buyer_refused "$ours" fetch "$job" --out "$dir/refused"
until_true grep -q "$ours; the broker keeps the job" "$dir/waiting.log"
finish TERM house
[ $code -eq 0 ] || fail "a refused worker ends with $code when it is told to"

gradmill=$later
worker_start house
until_true has_worked early
! top_says early "$theirs" || fail "the refusal is still shown"
job_wait
same_params "an upgrade"
runs slow || fail "the worker that was never upgraded has ended"
[ "$(grep -cF "$ours" "$dir/slow.log")" -le 6 ] || fail "the refusal fills the log"
operate status --json | grep "\"worker\":\"$(key_hex slow)\"" >"$dir/slow.json"
grep -q '"void_flops":0[,}]' "$dir/slow.json" || fail "the refused worker has lost pay: $(cat "$dir/slow.json")"

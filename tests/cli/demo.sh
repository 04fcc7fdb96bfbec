#!/bin/sh
# Runs `gradmill demo` as a new user would, and checks that its output is true and that its keys
# stay out of git. tests/e2e/test_demo.sh tests it with faults. Usage: demo.sh GRADMILL
set -eu
. tests/cli/lib.sh

# Run the program through PATH, inside some git repository.
ln -s "$gradmill" gradmill
git init -q . 2>/dev/null || echo "git is not here: what it would offer is not looked at"
PATH=$folder:$PATH gradmill demo --steps 12 --workers 2 >out.txt 2>err.txt ||
    { cat out.txt err.txt; fail "the demonstration ended with $?"; }
long=$(sed -n '/^market/,$p' out.txt | cat - err.txt | awk 'length >= 80')
[ -z "$long" ] || fail "longer than 80 columns: $long"

params=$(b3sum --no-names gradmill-demo/model/model.safetensors 2>/dev/null || sed -n 's/^market *//p' out.txt)
for run in market alone; do
    grep -qx "$run  *$params" out.txt || fail "the weights $run are not $params: $(cat out.txt)"
done

# The summary has a line for every worker, whose task count must match that worker's log.
for worker in worker-1 worker-2 house liar; do
    grep -q "^$worker  " out.txt || fail "no line of $worker: $(cat out.txt)"
done
counted=$(sed -n 's/^house *\([0-9]*\) tasks done.*/\1/p' out.txt)
[ "${counted:-0}" -gt 12 ] || fail "the house has ${counted:-no} tasks: $(cat out.txt)"
logged=$(sed -n 's,.*worker: \([0-9]*\) tasks* accepted in .* operations at .*FLOP/s$,\1,p' gradmill-demo/house.log |
    awk '{ sum += $1 } END { print sum }')
[ "$logged" = "$counted" ] ||
    fail "the house's log has another count than $counted: $(cat gradmill-demo/house.log)"

grep -q '^! worker-1 was killed' err.txt || fail "nobody was killed: $(cat err.txt)"
grep -q '^liar  *unpaid: an audit proved' out.txt || fail "the liar was not caught: $(cat out.txt)"

! grep 'this broker is open' gradmill-demo/broker.log || fail "the broker warns about the loopback"

# The commands that it suggests can be pasted, whatever its folder is called.
./gradmill demo --steps 4 --workers 1 --dir "it's \$here" >odd.txt 2>&1 || fail "in an odd folder: $(cat odd.txt)"
sh -c "$(grep '^  .* verify ' odd.txt)" >pasted.txt 2>&1 || fail "its verify command gives: $(cat pasted.txt)"
rm -r "it's \$here"

# killed WHO MESSAGE: kills one of the demo's processes, and checks that the demo ends with MESSAGE.
killed() {
    rm -rf short
    : >short.txt # or the loop below may read the steps of the demo before
    ./gradmill demo --steps 100000 --workers 1 --dir short >short.txt 2>&1 &
    demo=$!
    until grep -q '^step ' short.txt; do
        kill -0 $demo || fail "the demo has ended: $(cat short.txt)"
        sleep 0.1
    done
    # shellcheck disable=SC2013 # numbers
    for pid in $(cat /proc/$demo/task/*/children); do
        ! tr '\0' ' ' <"/proc/$pid/cmdline" | grep -q -e "$1" || kill -KILL "$pid"
    done
    ! wait $demo || fail "the demo did not miss $1"
    grep -q "$2" short.txt || fail "without $1, the demo says: $(cat short.txt)"
}
killed ' --listen' 'the broker has ended'
killed house.key 'the trusted worker has ended'

# The demo's folder holds private keys, so git must ignore it.
if [ -d .git ]; then
    [ -z "$(git status --porcelain gradmill-demo)" ] || fail "git offers $(git status --porcelain gradmill-demo)"
fi

# The commands that the demo suggests at its end must work.
sed -n 's/^  gradmill /gradmill /p' out.txt >next.sh
[ "$(wc -l <next.sh)" -eq 3 ] || fail "no advice: $(cat out.txt)"
sed -i 's/train .*/& --threads 1/' next.sh
PATH=$folder:$PATH sh -e next.sh >next.txt 2>&1 || { cat next.sh next.txt; fail "the advice at the end does not work"; }
[ -f my-model/model.safetensors ] || fail "the advised training left no model"

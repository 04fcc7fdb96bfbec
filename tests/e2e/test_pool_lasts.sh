#!/bin/sh
# A pool started by `gradmill up` survives the death of its broker, reports workers that arrive and
# leave, and is found again from any directory and by its systemd service.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
unit=$(realpath "$(dirname "$0")/../../packaging/gradmill-pool.service")
market_open "$(realpath "$1")"
job_write job 2 1 0
train_alone job
mkdir -p "$dir/home/.local/bin"
ln -s "$gradmill" "$dir/home/.local/bin/gradmill"
export XDG_CONFIG_HOME="$dir/home" GRADMILL_THREADS=1 PATH="$dir/home/.local/bin:$PATH"
cd "$dir" || exit 1

up_says() {
    runs up || fail "up has ended without saying: $1"
    grep -q -e "$1" "$dir/up.log"
}
up() {
    [ ! -e "$dir/up.pid" ] || finish TERM up
    rm -f "$dir/up.log"
    start up up "$@"
    until_true up_says 'gradmill submit'
}

up --listen "$address" --address tcp://laptop.internal:1 --operators-needed 1
for text in 'unlikely to work outside' 'only if something forwards' '--operators-needed has no effect'; do
    up_says "$text" || fail "up does not say: $text"
done
gradmill invite | grep -q laptop.internal || fail "invite does not know the pool's address"
expires=$(gradmill members invitations --json | grep '"uses":100' | number_field expires)
[ "$expires" -gt $(($(date +%s) + 7 * 86400)) ] || fail "next week's replacements cannot join"
! gradmill up --price 2 2>said.txt || fail "one pool runs twice"
grep -q 'running already.*--price to 2' said.txt || fail "a second up said: $(cat said.txt)"

cd home || exit 1
up --address "$address"
cd ..
up_says "resumes yours in $dir/gradmill-broker" || fail "another directory has another pool"
up_says "changes --address from tcp://laptop.internal:1 to $address" || fail "up hides what it changes"

# The commands that `up` prints must work when pasted into a shell.
XDG_CONFIG_HOME=$dir/buyer sh -ec "$(grep 'gradmill join' up.log)" || fail "the buyer cannot join"
eval "$(grep 'gradmill worker' up.log | tail -n 1 | sed 's/--device all/--label desk/') >card.log 2>&1 &"
echo $! >card.pid
until_true up_says 'desk has arrived'
tr '\0' ' ' <"/proc/$(pid_of card)/cmdline" >arguments.txt
grep -v invitation arguments.txt | grep -q 'gradmill worker' || fail "the process list shows: $(cat arguments.txt)"
"$gradmill" pause --dir gradmill-worker || fail "the worker does not pause"
until_true sh -c 'gradmill status | grep -q paused'
! up_says 'has left' || fail "a paused worker has left"
finish TERM card
until_true up_says 'desk has left: .*stopped'

read -r broker _ <"/proc/$(pid_of up)/task/$(pid_of up)/children"
kill -KILL "$broker"
until_true up_says 'the broker has ended with code 137, and is started again'
gradmill submit job.json --out model || fail "the pool did not outlive its broker"
cmp alone-job/model.safetensors model/model.safetensors || fail "the pool gave other weights"
[ "$(grep '"event":"ready"' gradmill-broker/broker.log | tail -n 2 | uniq | wc -l)" -eq 1 ] || fail "a port has moved"

up --dir other --listen "$address"
up_says "will end the workers of your pool in $dir/gradmill-broker" || fail "a new pool takes the port in silence"
finish TERM up
broker_start --open
finish TERM broker
cp -p broker.key broker
up --dir broker --listen "$address"
up_says 'ordinary broker into a pool: .* only members' || fail "up closes a broker in silence"
finish TERM up

setting() { sed -n "s,%h,$dir/home,g; s/^$1=//p" "$unit"; }
: >up.log
# shellcheck disable=SC2046 # the command's words
(cd "$(setting WorkingDirectory)" && exec env "$(setting Environment)" $(setting ExecStart)) >up.log 2>&1 &
echo $! >up.pid
until_true up_says 'gradmill submit'
gradmill status model | grep -q ' done ' || fail "the service runs another pool"
finish TERM up
[ "$code" -eq 0 ] || fail "the service ends with $code"
if command -v systemd-analyze >/dev/null; then
    ! systemd-analyze verify --man=no "$unit" 2>&1 | grep gradmill-pool || fail "systemd objects to the unit"
fi

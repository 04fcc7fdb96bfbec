#!/bin/sh
# steer.sh GRADMILL LAPTOP: an owner installs the service, changes it, and learns what it does and
# what its broker announces, always without naming a folder, a key or a broker.
. tests/e2e/market.sh
. tests/features/service/lib.sh
. tests/features/service/laptop.sh
market_open "$1"
laptop_gpus "$2"
service_manager_start
job_write job 2 2 0
broker_start --price 1000 --fee 1% --closed
line="broker $(key_hex broker) at $address"
env=$HOME/.config/gradmill/worker.env
cd "$dir" || fail "no folder"

invite() { operate invite --role "$1" | grep -o 'broker [0-9a-f]* at [^ ]* invitation [0-9a-f]*' | head -n 1; }
has_option() { "$gradmill" service status --json | grep -qF -e "$1"; }
options_are() { for option; do has_option "$option" || fail "no $option in $(cat "$env")"; done; }
state_is() { "$gradmill" top --json 2>/dev/null | grep -q "\"state\":\"$1\",\"why\":\"${2:-}"; }
shows() { "$gradmill" "$1" >said.log 2>&1 && says "$2"; }
service_is_over() { ! service_do is-active; }

run 0 service status
said 'not installed'
run 4 service start
run 4 service set --no-idle

# ---- A key that may not work is refused, and a buyer's invitation stays unused. ----

buyers=$(invite buyer)
run 7 service install "$buyers" --threads 1 --dir refused --test-for 1h
run 7 service install "$line" --threads 1 --dir refused --test-for 1h
said 'not a member'
[ ! -e "$env" ] || fail "a key that may not work was installed"
XDG_CONFIG_HOME=$dir/buyer run 0 join "$buyers" --key requester.key
unsaid 'To lend'
XDG_CONFIG_HOME=$dir/other run 0 join "$(invite worker)"
said 'To lend this machine, run: gradmill service install'

# ---- The service takes over the key of a first try in a terminal. ----

invitation=$(invite worker)
start try worker --join "$invitation" --threads 1
until_true state_is idle
key=$(key_hex gradmill-worker/worker)
run 0 account
said "^$key"
finish TERM try
export CUDA_DEVICE_ORDER=PCI_BUS_ID
run 0 service install "$invitation" --test-for 0 --no-idle --no-mains --no-yield --max-traffic 100GB \
    --schedule 'Mon-Sun' --power-price 0.3 --watts 1 --label 'a "b" c'
said 'takes over the key gradmill-worker/worker.key'
unset CUDA_DEVICE_ORDER
rm -r gradmill-worker
until_true state_is idle

# ---- Every verb finds that worker, and `join` makes no second key. ----

run 0 top
said "worker $key .*slot 0 cuda"
run 0 terms
said 1000
run 0 offers
run 0 price --json
said '"power_price":"0.3"'
run 2 service install "broker $(key_hex house) at $address"
said "power-price 0.3 is in the earlier broker's currency"
run 0 join "$line"
said "$key"
rm "$HOME/.config/gradmill/config.json"

# ---- Installing again keeps everything, and `set` changes only what it names. ----

run 0 service install --test-for 0
unsaid 'new key'
options_are '"max-traffic":"100GB"' '"schedule":"Mon-Sun"' '"label":"a \"b\" c"' '"device":"gpus"'
! has_option '"idle":' || fail "--no-idle was lost"
grep -q CUDA_DEVICE_ORDER "$env" || fail "a variable was lost"
run 2 service set --unset nonsense
run 2 service set --schedule never
run 2 service set --join "$line"
run 0 service set --unset schedule,label --min-price 2000 --json
tail -n 1 said.log | grep -q '"running":true' || fail "set does not end with the status"
options_are '"max-traffic":"100GB"' '"min-price":"2000"'
! has_option '"schedule":' || fail "--unset has kept the schedule"
until_true state_is declining '.*min-price is 2000'
run 0 service set --min-price 0

# A failure of the service manager, and Ctrl-C in the test under load, leave the earlier service.
cp "$env" env.before
is_as_before() {
    said 'runs again with its earlier settings'
    cmp "$env" env.before || fail "the settings have changed"
    until_true state_is idle
}
touch service.refuses
run 4 service set --max-traffic 1GB --dir elsewhere
rm service.refuses
is_as_before
start stopped service set --device cpu --threads 1 --memory 64MiB --test-for 1h
until_true grep -q 'under full load' stopped.log
kill -TERM "$(pid_of stopped)"
wait "$(pid_of stopped)" && fail "a stopped installation has succeeded"
rm stopped.pid
mv stopped.log said.log
is_as_before

# ---- A service that has ended says why, and starts again. ----

run 0 finish
until_true service_is_over
run 4 resume
said 'gradmill service start.*its owner told it to finish'
run 0 service status
said 'stopped.*told it to finish.*--max-traffic 100GB'
run 0 service set --max-upload 50Mbit
service_is_over || fail "set has started a service that its owner had stopped"
run 0 service start
said 'service running.*--max-upload 50Mbit'

# ---- The state follows the work and the broker, and the day's sums outlast a restart. ----

operate credit requester.key.pub 1000 >/dev/null || fail "no credits"
worker_start house
job_write long 100000 2 0
job=$(ask submit long.json --budget 100 --json 2>>buyer.log | text_field job)
until_true state_is computing
until_true shows top '24 h [^a-z]* s computing'
until_true shows top 'escrow'
ask cancel "$job" >/dev/null
finish TERM house
finish TERM broker
until_true state_is unreachable '.*127.0.0.1'
page=127.0.0.1:$((port + 2))
while port_taken "${page#*:}"; do page=127.0.0.1:$((${page#*:} + 1)); done
run 0 service set --http "$page"
until_true shows top '24 h [^a-z]* s computing.* without its broker'

# ---- Notices reach the log although nobody looks, and then all that an owner looks at. ----

broker_start --price 100 --fee 40% --recommend '99.0.0 https://gradmill.example/get' \
    --message "<b>Payday</b> is the 3rd. $(seq -s ' ' 60)"
until_true grep -q 'operator says' service.log
for source in 'cat service.log' "$gradmill top" "$gradmill account" "$gradmill service status" \
    "page_get home/.local/state/gradmill http://$page/v1/status"; do
    $source >said.log 2>&1
    said 'new terms from 2[-0-9]*.* 100 credits per TFLOPS-hour (now 1000 credits), and a fee of 40% (now 1%)'
    said 'recommends version 99.0.0.*https://gradmill.example/get'
    said 'says: <b>Payday</b> is the 3rd'
done
[ "$(grep -c 'new terms from' service.log)" -eq 1 ] || fail "the log repeats a notice"

# ---- `top` fits its window, and keeps what matters. ----

until_true state_is idle
until_true shows top 'balance'
[ "$(wc -l <said.log)" -gt 23 ] || fail "this status would fit anyway"
for rows in 12 24; do
    python3 "$service_tools/screen.py" $rows "$gradmill" top >said.log || fail "q does not end top"
    [ "$(wc -l <said.log)" -lt $rows ] || fail "top overflows $rows lines: $(cat said.log)"
    said '^state .*new terms.* 24 h .*balance '
done
said 'recommends.*Payday.*slot 0 cuda'

# ---- A removed member's worker says why it has ended, and --reset drops the limits. ----

operate members remove "$key" >/dev/null || fail "the member stays"
until_true service_is_over
run 4 top
said 'has removed this key'
run 0 service set --reset --test-for 0
options_are '"idle":"5m"'
! has_option max-traffic || fail "--reset has kept a limit"
run 0 service uninstall
run 4 service start

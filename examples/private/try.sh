#!/bin/sh
# Federated learning with three sites, all on this machine: try.sh FOLDER [GRADMILL]
#
# FOLDER is an example with a dataset generator, a privacy policy and a job. Each command is printed before it
# runs. In a real deployment, each site would run its commands on its own machine.
set -eu
example=$(readlink -f "$1")
gradmill=$(command -v "${2:-gradmill}")
gradmill=$(readlink -f "$gradmill")
port=${PORT:-7730} # and the next one
work=$(mktemp -d)
cd "$work"
started=
# shellcheck disable=SC2086 # several
trap 'kill $started 2>/dev/null; wait; rm -rf market site1 site2 site3 house' EXIT
trap 'exit 1' INT TERM

run() {
    printf '\n$ gradmill %s\n' "$*"
    "$gradmill" "$@"
}
background() { # LOG ARGS: a process that runs until the script exits
    log=$1
    shift
    printf '\n$ gradmill %s &\n' "$*"
    "$gradmill" "$@" >"$log.log" 2>&1 &
    started="$started $!"
}

cp "$example"/config.json "$example"/job.json .
python3 "$example"/make_*.py data
ln -s data/public public
for key in broker house me site1 site2 site3; do
    "$gradmill" key new $key.key >/dev/null
done
sed "s/BUYER/$(tail -n 1 me.key.pub)/" "$example"/policy.json >policy.json
export GRADMILL_PRIORITY=normal # these workers need not wait for other programs
export GRADMILL_BROKER="tcp://127.0.0.1:$port" GRADMILL_BROKER_KEY=broker.key.pub

echo "
The broker and its trusted worker:"
background broker broker --open --key broker.key --house house.key.pub --listen "$GRADMILL_BROKER" --dir market
background house worker --key house.key --dir house --threads 1

echo "
At each site:"
number=0
for data in data/*1* data/*2* data/*3*; do
    number=$((number + 1))
    run data add "set$number" "$data" --policy policy.json --dir "site$number" | tee said.txt
    # Copy the dataset's description, the output line that begins with its name, into the job file.
    line=$(grep "^set$number:" said.txt)
    sed -i "s/\"[A-Z]* $number\"/\"$line\"/" job.json
    background "site$number" worker --key "site$number.key" --dir "site$number" --threads 1
done

echo "
The buyer's job:
$(cat job.json)"
export GRADMILL_KEY=me.key
run submit job.json --workers any --wait | tee said.txt
job=$(sed -n 's/^job *//p' said.txt)
[ -n "$job" ] || { cat broker.log; exit 1; }
run fetch "$job" --out result
[ ! -f result/sites.csv ] || cat result/sites.csv
for number in 1 2 3; do
    run data show --dir "site$number"
done
echo "
The model is in $work/result."

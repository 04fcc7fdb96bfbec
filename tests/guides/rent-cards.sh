#!/bin/sh
# Follows docs/guides/rent-cards.md with a small job and three workers, one of which is lost while
# it computes.
# shellcheck disable=SC2034 # job_write then leaves twins at their default
GM_E2E_TWINS=yes
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
unset XDG_CONFIG_HOME
export GRADMILL_THREADS=1
job_write job 200 1 0
train_alone job

be() { # MACHINE
    export HOME="$dir/$1"
    mkdir -p "$HOME" && cd "$HOME" || exit 1
    [ "$1" != mine ] || cp ../server/*.txt ../job.json ../config.json ../text.txt .
}
card=$(guide_commands "$sources/docs/guides/rent-cards.md" | sed -n '/^# On each card/{n;N;s/--device gpus/--device cpu/;p}')
cards_churn() {
    lost=$!
    until_true has_tokens card/gradmill-worker lease
    kill -KILL $lost
    for group in a b; do
        be "card-$group"
        INVITATION=$(cat "../mine/cards-$group.txt")
        eval "$card"
    done
}

reader_follow rent-cards.md -e 's/--device gpus/--device cpu/' -e "s/broker.example.org/127.0.0.1/; s/0\.0\.0\.0/127.0.0.1/; s/7700/$port/" \
    -e 's/^# On the server/be server/; s/^# On your machine/be mine/; s/^# On each card/be card/' \
    -e "s,^gradmill up,& --listen tcp://127.0.0.1:$port --heartbeat 400ms," -e '/ >worker.log /a cards_churn'

reader_saw "$alone"
cmp "$dir/alone-job/model.safetensors" "$dir/mine/model/model.safetensors" || fail "the cards gave other weights"

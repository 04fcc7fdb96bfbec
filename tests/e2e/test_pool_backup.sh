#!/bin/sh
# A backup brings back a pool whose folder is lost, with the keys that its members have pinned.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
job_write job 2 1 0
train_alone job
export XDG_CONFIG_HOME="$dir/home" GRADMILL_THREADS=1
cd "$dir" || exit 1

up_says() {
    runs up || fail "up has ended without saying: $1"
    grep -q -e "$1" up.log
}
up() {
    rm -f up.log
    start up up "$@"
    until_true up_says 'gradmill submit'
}
refused() { # CODE TEXT ARGUMENTS
    wanted=$1 text=$2 code=0
    shift 2
    "$gradmill" "$@" >said.txt 2>&1 || code=$?
    { [ $code -eq "$wanted" ] && grep -q -e "$text" said.txt; } || fail "$* ended with $code: $(cat said.txt)"
}
line_of() { grep " invitation .* gradmill $1" up.log | tail -n 1 | cut -d "'" -f 2; }
backup() { "$gradmill" broker backup pool "$1" >/dev/null || fail "no backup in $1"; }
pool_restore() { # BACKUP
    finish TERM up
    rm -r pool
    "$gradmill" broker restore "$1" pool >/dev/null || fail "$1 cannot be restored"
}
members_work() { # JOB
    up --dir pool
    [ "$(line_of worker)" = "$line" ] || fail "the pool has another key, address or invitation"
    until_true up_says 'has arrived'
    XDG_CONFIG_HOME=$dir/buyer "$gradmill" submit job.json --set name="$1" --out "$1" || fail "the buyer is not served"
    cmp alone-job/model.safetensors "$1/model.safetensors" || fail "the pool gives other weights"
}

up --dir pool --listen "$address"
line=$(line_of worker)
XDG_CONFIG_HOME=$dir/buyer "$gradmill" join "$(line_of join)" --name lab >/dev/null || fail "the buyer cannot join"
start card worker --join "$line" --dir card
until_true up_says 'has arrived'
mkdir -m 755 backup pool/hosts
echo secret >pool/hosts/box.key
backup backup
files='broker.key trusted.key page.token up.json hosts/box.key'
for file in $files; do
    [ "$(stat -c '%a %h' "backup/$file")" = '600 1' ] || fail "$file is no private copy"
done
pool_restore backup
cmp backup/hosts/box.key pool/hosts/box.key || fail "a host's key is lost"
members_work first

# Links are followed, and a restore deletes none of the user's files.
finish TERM up
mkdir elsewhere
for name in blobs broker.key; do
    mv "pool/$name" elsewhere
    ln -s "$dir/elsewhere/$name" "pool/$name"
done
backup linked
cmp elsewhere/broker.key linked/broker.key || fail "a linked key is not saved"
{ [ -n "$(ls linked/blobs)" ] && "$gradmill" broker check linked; } || fail "linked blobs are not saved"
mv elsewhere unmounted
refused 4 'cannot follow the link' broker backup pool linked
rm -r pool
mkdir -p pool/blobs
echo mine | tee pool/blobs/notes.txt >pool/state.db
refused 4 'did not write it' broker restore linked pool
rm pool/state.db
chmod -R a-w linked
"$gradmill" broker restore linked pool >/dev/null || fail "a write-protected backup cannot be restored"
chmod -R u+w linked
[ -s pool/blobs/notes.txt ] || fail "the restore has deleted a file of the user's"
[ -z "$(find pool -type d ! -perm -200)" ] || fail "the restored folders are write-protected"
up --dir pool
[ -s pool/blobs/notes.txt ] || fail "the broker has deleted a file of the user's"

# An earlier release's backup lacks the pool's files, which its manual said to copy by hand.
mkdir by-hand
backup earlier
mv earlier/*.key* earlier/page.token earlier/up.json by-hand
pool_restore earlier
refused 4 'broker.key, trusted.key and up.json' up --dir pool
cp -p by-hand/* pool
members_work second
backup earlier
cmp pool/broker.key earlier/broker.key || fail "the next backup does not add the key"
finish TERM up

# A restore keeps newer options, and neither command mixes two pools.
echo >>pool/up.json
rm pool/state.db*
"$gradmill" broker restore earlier pool >/dev/null || fail "the state alone cannot be restored"
! cmp -s pool/up.json earlier/up.json || fail "the restore has replaced up.json"
rm -r pool
up --dir pool --listen "$address"
refused 4 'key of another pool' broker backup pool backup
finish TERM up
rm pool/state.db*
refused 4 'key of another pool' broker restore backup pool
cmp backup/broker.key earlier/broker.key || fail "a new pool has replaced the saved key"

# The ledger on another disk has newer terms than the backup, and they stay.
rm -r pool
up --dir pool --listen "$address" --log ledger --price 5 --fee 1% --notice 0
refused 2 'ran with --log' broker backup pool old
"$gradmill" broker backup pool old --log ledger >/dev/null || fail "no backup with --log"
finish TERM up
up --dir pool --fee 2%
fee_stands() {
    "$gradmill" terms --json --broker "$address" --broker-key pool/broker.key.pub --key pool/broker.key |
        grep -q '"fee_ppm":20000,.*"next":null'
}
until_true fee_stands
finish TERM up
rm -r pool
refused 2 'ran with --log' broker restore old pool
"$gradmill" broker restore old pool --log ledger >/dev/null || fail "no restore with --log"
up --dir pool
fee_stands || fail "old terms are back"
finish TERM up

broker_start --open
cp -p broker.key broker
"$gradmill" broker backup broker plain >/dev/null || fail "an ordinary broker has no backup"
[ ! -e plain/broker.key ] || fail "an ordinary broker's key is in its backup"
finish TERM broker

# Where every user can read every file, the state is saved, but no key.
mkdir disk shared
bindfs -f -p a+rwx --chmod-ignore disk shared &
echo $! >bindfs.pid
until_true eval 'mountpoint -q shared || ! runs bindfs'
runs bindfs || exit 77
mounted=$dir/shared
up --dir pool
refused 7 'lets other users read' broker backup pool shared/backup --log ledger
[ -s disk/backup/state.db ] || fail "the state is not saved"
[ -z "$(find disk -name 'broker.key*' -o -name 'up.json*')" ] || fail "others can read the pool's secrets"
finish TERM up

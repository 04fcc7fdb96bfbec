#!/bin/sh
# Tests `gradmill pull` against a mock Hub: which files are downloaded and verified, what is resumed
# or retried, and which servers see the access token. Usage: pull.sh GRADMILL
set -eu
. tests/cli/hub_lib.sh
for org in good gated login liar breaks slow whole mirror terse unsized stale busy; do model $org/tiny; done

# Only the files that training needs are downloaded, into the standard cache layout.
expect 0 "^model   $folder/${cache}good--tiny/snapshots/$revision\$" pull good/tiny
found=${cache}good--tiny/snapshots/$revision
for name in "$found"/*; do echo "${name##*/}"; done >taken.txt
printf '%s\n' chat_template.jinja config.json model.safetensors tokenizer.json | cmp - taken.txt
cmp "$found/model.safetensors" weights
[ "$(cat ${cache}good--tiny/refs/main)" = "$revision" ] || fail "refs/main is not the revision"
[ "$(find home -name '*.incomplete')" = "" ] || fail "something half-written was left"
: >hub/log
expect 0 '"model":"good/tiny","folder":"/' pull good/tiny --json --revision refs/pr/1
[ "$(gets ' GET ')" = 0 ] || fail "what was there was fetched again"
[ -f ${cache}good--tiny/refs/refs/pr/1 ] || fail "the branch was not kept"

# The config is checked before the weights are downloaded. A fault in a field that a job can
# override does not stop the download.
grep -q 'hidden_size: is missing; a job can override that' said.txt || fail "a fault of the config was not told"
model good/experts
echo '{"model_type": "gpt_oss"}' >hub/good/experts/config.json
: >hub/log
expect 3 'no weights were downloaded.*"gpt_oss" is not supported' pull good/experts
[ "$(gets safetensors)" = 0 ] || fail "the weights of a model that cannot be trained were asked for"
model good/pieces
printf '\377' >hub/good/pieces/tokenizer.model
expect 0 good--pieces pull good/pieces
cmp hub/good/pieces/tokenizer.model "${cache}good--pieces/snapshots/$revision/tokenizer.model"

# The same model must arrive through a renamed repository, without redirects, through redirects with
# fewer headers, without Content-Length, and from a server that answers only the third try.
for org in renamed mirror terse unsized busy; do
    expect 0 $org pull $org/tiny
    diff -r "$found" "${cache}$org--tiny/snapshots/$revision"
done
grep -q 'HTTP 429: trying again in 0 s' said.txt || fail "retries are not told"
: >hub/log
expect 6 'HTTP 503' pull down/tiny
[ "$(gets '^refused')" = 6 ] || fail "a server that is down was not asked six times"
expect 6 'HTTP 429): try again in 3601 s' pull spent/tiny
expect 6 "was asked for commit $(echo "$revision" | tr 5 6)" pull "stale/tiny@$(echo "$revision" | tr 5 6)"
expect 2 'two revisions' pull good/tiny@v1 --revision v2

# The access token is sent only to the Hub, and never to its CDN.
expect 7 'no access (HTTP 401).*HF_TOKEN' pull gated/tiny
with HF_TOKEN=other expect 7 'no access (HTTP 403)' pull gated/tiny
: >hub/log
with HF_TOKEN=secret expect 0 gated--tiny pull gated/tiny
[ "$(gets '^hub .* Bearer_secret$')" -gt 0 ] || fail "the hub did not see the token"
[ "$(gets '^store GET .* -$')" = 1 ] || fail "the store was not asked, or saw the token"
with 'HF_TOKEN=a
b' expect 2 'HF_TOKEN' pull gated/tiny

# The token file of `hf auth login` ranks below the environment variables, and an expired token does
# not block public models.
echo secret >home/token
expect 0 gated--tiny pull gated/tiny
with HF_TOKEN=other expect 7 'HTTP 403' pull gated/tiny
with HUGGING_FACE_HUB_TOKEN=other expect 7 'HTTP 403' pull gated/tiny
with HF_HUB_DISABLE_IMPLICIT_TOKEN=1 expect 7 'HTTP 401' pull gated/tiny
printf '[oauth-work2]\r\nhf_token = other\r\n\r\n[oauth-work]\r\nrefresh_token = x\r\nhf_token = secret\r\n' >home/stored_tokens
with HF_PROFILE=work2 expect 7 'HTTP 403' pull gated/tiny
with HF_PROFILE=work with HF_TOKEN=other expect 0 gated--tiny pull gated/tiny
with HF_PROFILE=home expect 2 'stored_tokens has no profile "home"' pull gated/tiny
echo expired >home/token
expect 0 good--tiny pull good/tiny
expect 7 'hf auth login' pull gated/tiny
echo 'a b' >home/token
expect 2 'home/token: does not hold an access token' pull good/tiny
rm home/token

# Errors and bogus replies each get their own message.
expect 7 'there is no such model' pull good/other
with HF_TOKEN=secret expect 4 'has no good/other with a config.json in revision main' pull good/other
expect 4 'in revision v9' pull good/tiny --revision v9
expect 6 'a proxy or a login page' pull login/tiny
expect 7 'does not match its hash' pull liar/tiny
[ ! -e ${cache}liar--tiny/refs ] || fail "what was not right can be found"
expect 3 'not a model name' pull ../tiny
expect 3 'not a revision' pull good/tiny --revision ../main
word=$(printf 'a%.0s' $(seq 96))
branch=$(printf 'a/%.0s' $(seq 47))a
with HF_TOKEN=secret expect 4 "in revision $branch" pull "$word/$word" --revision "$branch"
expect 3 'not a revision' pull good/tiny --revision "$word"
with "HF_ENDPOINT=127.0.0.1:$port" expect 2 'HF_ENDPOINT: expected https://HOST' pull good/tiny
with "HF_ENDPOINT=file://$folder/hub" expect 2 'HF_ENDPOINT' pull good/tiny
rm hub/good/tiny/model.safetensors
model old/tiny
rm hub/old/tiny/model.safetensors
expect 3 'no weights in safetensors' pull old/tiny

# Sharded weights: the files that the index names are downloaded, but none whose path leads out of
# the folder.
model good/large
cd hub/good/large
head -c 1000 model.safetensors >a.safetensors
tail -c +1001 model.safetensors >b.safetensors
rm model.safetensors
index=model.safetensors.index.json
echo '{"weight_map": {"x": "a.safetensors", "y": "b.safetensors", "z": "a.safetensors"}}' >$index
cd "$folder"
expect 0 large pull good/large
cat "${cache}good--large/snapshots/$revision"/[ab].safetensors | cmp - weights
for name in ../../../../escaped.safetensors /escaped .hidden 'a\u001b'; do
    model evil/large
    rm hub/evil/large/model.safetensors
    echo "{\"weight_map\": {\"x\": \"$name\"}}" >hub/evil/large/$index
    rm -rf ${cache}evil--large
    expect 3 'cannot be one of the model' pull evil/large
done

# A pull must complete in three cases: the connection breaks repeatedly, it stalls until the user
# interrupts and pulls again, or the server does not support ranges.
: >hub/log
expect 0 breaks pull breaks/tiny
[ "$(gets '^store GET .* bytes=[1-9]')" -gt 3 ] || fail "broken off, it did not go on from there"
cmp "${cache}breaks--tiny/snapshots/$revision/model.safetensors" weights
for org in slow whole; do
    "$gradmill" pull $org/tiny >said.txt 2>&1 &
    process=$!
    read -r half <&3
    [ "$half" = half ] || fail "the server said $half"
    for _ in $(seq 50); do # what was sent may still be on its way
        [ ! -s "$(find ${cache}$org--tiny/blobs -name '*.incomplete' 2>/dev/null)" ] || break
        sleep 0.1
    done
    kill -s INT $process
    status=0
    wait $process || status=$?
    grep -q 'same command to resume' said.txt || fail "stopped: $(cat said.txt)"
    [ $status = 9 ] || fail "stopped: exit code $status"
    [ ! -e ${cache}$org--tiny/refs ] || fail "half a model can be found"
    [ -s "$(find ${cache}$org--tiny/blobs -name '*.incomplete')" ] || fail "nothing was kept"
    expect 0 $org pull $org/tiny
    cmp "${cache}$org--tiny/snapshots/$revision/model.safetensors" weights
done
[ "$(gets '^store GET /slow.* bytes=[1-9]')" = 1 ] || fail "the rest was not asked for"

# A partial download whose content does not belong to the file is discarded.
model good/spoilt
hash=$(sha256sum weights | cut -d ' ' -f 1)
mkdir -p ${cache}good--spoilt/blobs
head -c 5000 /dev/zero >${cache}good--spoilt/blobs/"$hash".gradmill.incomplete
expect 0 spoilt pull good/spoilt
cmp "${cache}good--spoilt/snapshots/$revision/model.safetensors" weights

# Several concurrent pulls download the model only once.
model good/shared
: >hub/log
processes=
for i in 1 2 3 4; do
    "$gradmill" pull good/shared >"said-$i.txt" 2>&1 &
    processes="$processes $!"
done
for process in $processes; do wait "$process" || { cat said-*.txt; fail "one of several failed"; }; done
[ "$(gets '^store GET')" = 1 ] || fail "several at once fetched it several times"
cmp "${cache}good--shared/snapshots/$revision/model.safetensors" weights

# A full disk gives a clear error, and a later pull succeeds.
model good/full
status=0
(ulimit -f 20 && exec "$gradmill" pull good/full) >said.txt 2>&1 || status=$?
grep -q 'incomplete: cannot write' said.txt || fail "a full disk: $(cat said.txt)"
[ $status = 4 ] || fail "a full disk: exit code $status"
expect 0 full pull good/full

# If libcurl cannot be loaded, the error says to install it.
mkdir none
touch none/libcurl.so.4 none/libcurl-gnutls.so.4
with "LD_LIBRARY_PATH=$folder/none" expect 5 'install curl' pull good/shared

#!/bin/sh
# Help for every verb, and clear refusals of what is not understood: usage.sh GRADMILL
set -eu
. tests/cli/lib.sh

expect 0 'usage: gradmill VERB' --help
verbs=$(sed -n 's/^  \([a-z][a-z]*\)  *[a-z].*/\1/p' said.txt)
# Every verb that the sources define is listed once, in a paragraph that begins with a heading.
defined=$(grep -rh '^const struct gm_verb gm_verb_' "$sources/src/cli" | sed 's/.*gm_verb_\([a-z]*\).*/\1/' | sort)
[ "$(echo "$verbs" | sort)" = "$defined" ] || fail "gradmill --help lists $verbs, the sources define $defined"
grouped=$(sed -n '/^[A-Z].*:$/,/^$/s/^  \([a-z][a-z]*\)  *[a-z].*/\1/p' said.txt)
[ "$grouped" = "$verbs" ] || fail "some verbs are in no group: $(cat said.txt)"
for verb in $verbs; do
    expect 0 "usage: gradmill $verb" "$verb" --help
    grep -q '^options:' said.txt || fail "$verb --help lists no options"
    [ "$(wc -l <said.txt)" -le 24 ] || fail "$verb --help does not fit a screen"
    example=$(sed -n '/^example: /,/^$/p' said.txt)
    case $example in "example: gradmill $verb"*) ;; *) fail "$verb --help has no example" ;; esac
    expect 0 "usage: gradmill $verb" "$verb" --help-all
    main=$(sed -n "s/^GM_HELP($verb, .*, \"\(.*\)\")$/\1/p" "$sources/src/cli/help.def")
    for option in $main $(echo "$example" | grep -o -e ' --[a-z-]*' | cut -c4-); do
        grep -q -e "^  --$option " said.txt || fail "the help of $verb names --$option, which it does not have"
    done
    expect 0 "usage: gradmill $verb" "$verb" -h
    expect 2 'unknown option --no-such-option' "$verb" --no-such-option
done

expect 0 'usage: gradmill train' help train

# The first screen and each role's help fit 24 lines, and no verb is left without a role.
expect 2 'usage: gradmill VERB'
[ "$(wc -l <said.txt)" -le 23 ] || fail "the first screen is too long"
roles=$(grep -B1 '^   *gradmill ' said.txt | sed -n 's/^\([a-z][a-z]*\)  .*/\1/p')
for role in $roles; do
    expect 0 "^$role " help "$role"
    [ "$(wc -l <said.txt)" -le 23 ] || fail "the help for a $role does not fit a screen"
    command=$(sed -n 's/^   *gradmill //p' said.txt)
    sed -n 's/^  \([a-z][a-z]*\)  *[a-z].*/\1/p' said.txt | tee -a served.txt | grep -qx "${command%% *}" ||
        fail "the first command of a $role is not among its verbs"
    # shellcheck disable=SC2086 # words
    expect 0 "usage: gradmill ${command%% *}" $command --help
done
[ "$(sort -u served.txt)" = "$defined" ] || fail "the roles have only $(sort -u served.txt)"
expect 2 'neither a verb nor one of these roles' help renter

expect 2 'unknown verb "trian"' trian
expect 0 '^gradmill [0-9]' --version
expect 2 'unexpected argument "two"' train one two --out here
expect 2 'usage: gradmill train' train
expect 2 -- '--out is needed' train job.json
expect 2 'more.*than\|needs a value' train job.json --out
expect 2 'takes no value' train job.json --out here --json=yes
expect 2 -- '--threads' train job.json --out here --threads many
expect 2 -- '--memory' train job.json --out here --memory 5furlongs
expect 2 'expected new or show' key make file
expect 2 -- '--temperature' generate here --prompt a --temperature warm
[ ! -e here ] || fail "a wrong command line made a folder"

# The environment stands in for a flag, and the flag goes first.
job_write job 1
GRADMILL_THREADS=many expect 2 -- '--threads.*set by GRADMILL_THREADS' train job.json --out there
expect 0 _THREADS --help-all
expect 0 _STORE --help-all
GRADMILL_THREADS=many expect 0 'params' train job.json --out there --threads 1

# Only the options that the help names have a variable, and an option wins against its rival's.
GRADMILL_OUT=elsewhere expect 2 -- '--out is needed' train job.json
GRADMILL_MEMORY=lots expect 0 'GRADMILL_MEMORY is ignored: pass --memory' train job.json --out elsewhere --threads 1
GRADMILL_DEVICE=none expect 0 '[0-9]' generate there --prompt-tokens 1 --tokens 1 --json --backend cpu
"$gradmill" key new worker.key >/dev/null
GRADMILL_BROKER=tcp://127.0.0.1:1 GRADMILL_BROKER_KEY=none expect 2 -- '--join: ' worker --join nonsense --key worker.key
GRADMILL_JOIN=any GRADMILL_BROKER=tcp://127.0.0.1:1 expect 2 'GRADMILL_JOIN .* unset it, or GRADMILL_BROKER' worker --key worker.key
GRADMILL_JOIN=any expect 2 -- '--broker-key is needed.*--help-all' worker --broker tcp://127.0.0.1:1 --key worker.key

chmod 644 worker.key.pub
expect 7 'this is a public key' verify job --broker tcp://127.0.0.1:1 --broker-key worker.key.pub --key worker.key.pub
expect 0 'you trust, or for a job' verify --help

# A full disk behind standard output is no success.
if [ -w /dev/full ]; then
    "$gradmill" key new key >/dev/null
    status=0
    "$gradmill" key show key >/dev/full 2>err.txt || status=$?
    [ $status = 4 ] || fail "writing to a full device ended with $status"
fi

#!/bin/sh
# A job and its adapter must use exactly the Hub revision of the base model that they name. Usage:
# revision.sh GRADMILL
set -eu
. tests/cli/hub_lib.sh

job_write main 1
job_write v1 2
main=$(params main.json main)
v1=$(params v1.json v1)
[ "$main" != "$v1" ] || fail "the revisions do not differ"
mkdir hub/good
cp -r main hub/good/tiny
cp -r v1 hub/good/tiny@v1

based() { # BASE [FIELDS]: writes based.json
    cat >based.json <<END
{"version": 1, "name": "based", "model": {"base": "$1"}, ${2:-} "data": {"kind": "bytes", "path": "text.txt"},
 "train": {"steps": 1, "batch": 2, "seq": 8}}
END
}
trained() { # BASE: the hash that a job ends with
    based "$1"
    rm -rf out
    params based.json out
}
from_main=$(trained main)
from_v1=$(trained v1)

expect 0 '^base    "good/tiny@v1" in a job' pull good/tiny --revision v1
[ "$(trained good/tiny@v1)" = "$from_v1" ] || fail "the tag was not taken"
based good/tiny
expect 4 'revision main of good/tiny is not on this machine.*"good/tiny@v1" names one' train based.json --out none

expect 0 '"base":"good/tiny"}' pull good/tiny --json
commit=$(cat ${cache}good--tiny/refs/v1)
[ "$(trained good/tiny)" = "$from_main" ] || fail "the name alone is not main"
[ "$(trained good/tiny@v1)" = "$from_v1" ] || fail "main stood in for the tag"
[ "$(trained "good/tiny@$commit")" = "$from_v1" ] || fail "main stood in for the commit"
based good/tiny@v2
expect 4 'gradmill pull good/tiny@v2' train based.json --out none

# An adapter names its base as PEFT does, and is run on that revision.
based good/tiny@v1 '"adapter": {"rank": 1},'
params based.json adapter >/dev/null
grep -q '"base_model_name_or_path": "good/tiny",' adapter/adapter_config.json || fail "PEFT finds no base"
grep -q '"revision": "v1"' adapter/adapter_config.json || fail "the adapter forgot the revision"
expect 0 '' generate adapter --prompt 1 --tokens 1

# Training may continue from an adapter only on the commit that it was trained on, whether named by
# tag or by hash.
for name in v1 "$commit"; do
    based "good/tiny@$name" '"adapter": {"from": "adapter"},'
    params based.json "more-$name" >/dev/null
done
based good/tiny '"adapter": {"from": "adapter"},'
expect 3 'adapter.from: this adapter was trained on "good/tiny@v1", not on revision main' train based.json --out none

short=$(echo "$commit" | cut -c 1-8)
based "good/tiny@$short"
expect 4 'needs all 40 digits' train based.json --out none
expect 4 'needs all 40 digits' pull "good/tiny@$short"

written() { "$gradmill" generate "$1" --prompt line --tokens 20 --seed 1 2>/dev/null | cksum; }
[ "$(written main)" != "$(written v1)" ] || fail "the revisions write the same"
[ "$(written good/tiny)" = "$(written main)" ] || fail "generate does not take a model's name"
[ "$(written good/tiny@v1)" = "$(written v1)" ] || fail "generate does not take a revision"
expect 4 'gradmill pull good/other' generate good/other --prompt 1

# The provenance file has the tag's commit, so the adapter runs even if the tag is gone. Without
# that file, no other revision may be substituted.
before=$(written adapter)
rm ${cache}good--tiny/refs/v1
expect 0 '' generate adapter --prompt 1 --tokens 1
[ "$(written adapter)" = "$before" ] || fail "the adapter has lost its commit"
rm adapter/provenance.json adapter/README.md
expect 4 'revision v1 of good/tiny is not on this machine' generate adapter --prompt 1 --tokens 1

# A folder may have '@' in its name.
cp -r v1 my@folder
[ "$(trained my@folder)" = "$from_v1" ] || fail "a folder was taken for a revision"

#!/bin/sh
# Checks that paths in Windows' spelling give the same results as on Linux, that a job file means
# the same on both systems, and that keys and other people's files get no more trust than on Linux.
#
#   paths.sh ZIP LINUX-PROGRAM
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh

part="données 中文 $(printf '%060d' 0)"
deep="$part/$part/$part/$part/set [1]"
mkdir -p "$deep"
(cd "$deep" && job_write job 6 && split -l 3000 -d text.txt part- && echo other >PART-02)
sed 's/"text.txt"/"part-*"/' "$deep/job.json" >"$deep/pattern.json"
typed=$(echo "$deep" | tr / '\134')
whole=$(windows_path "$PWD/$deep")
in_json=$(printf '%s' "$whole" | sed 's/\\/\\\\/g')
hash=$(on_linux params "$deep/job.json" "$deep/linux")

# A long path with backslashes must give the same files, also when overwriting earlier ones.
expect 0 "$hash" train "$whole\\job.json" --out "$typed\\run\\"
expect 0 "$hash" train "$typed\\job.json" --out="\\\\?\\$whole\\run" --overwrite
names() { (cd "$1" && find . ! -name 'events.*' | sort); }
[ "$(names "$deep/run")" = "$(names "$deep/linux")" ] || fail "the results have other files: $(names "$deep/run")"
expect 0 "$(on_linux params "$deep/pattern.json" "$deep/parts")" train "$typed\\pattern.json" --out parts

# A job file may use an absolute Windows path, which must not leak into its result.
cp "$deep/text.txt" .
for name in job relative; do
    [ $name = job ] && data=$(windows_path "$PWD/text.txt" | sed 's/\\/\\\\/g') || data='sub\\text.txt'
    printf '{"version": 1, "name": "a", "model": {"config": "%s\\\\config.json"}, "data": {"kind": "bytes", "path": "%s"},
             "train": {"steps": 1, "batch": 2, "seq": 8, "optimizer": {"name": "adamw", "lr": 0.01}}}' \
        "$in_json" "$data" >$name.json
done
expect 0 . train job.json --out drive
! grep -r -e 'Mes mod' -e 'set \[1' drive/provenance.json drive/README.md || fail "the result tells the user's folders"
expect 3 'data.path: .*write "sub/text.txt"' train relative.json --out relative

# Each system replays the other's result, from relative paths.
expect 0 . verify "$typed\\linux" --data .\\text.txt --input "config=$typed\\config.json" --replay all
on_linux expect 0 . verify drive --data text.txt --input "config=$deep/config.json" --replay all
echo '{}' >drive/Adapter_Config.JSON
expect 7 'Adapter_Config.JSON: a loader may read it' verify drive

# `init` writes forward slashes and escapes glob characters, so that the job also works on Linux.
mkdir "$deep/texts"
cp text.txt "$deep/texts/train.txt"
tar -xJf "$sources/tests/stored/version3.txz" -C "$deep" --no-same-owner base
expect 0 . init "$typed\\base" "$typed\\texts" --out made.json
! grep -e ':/' -e '\\\\[^[]' made.json | grep -v 'https://' || fail "the job is not portable"
expect 0 "$(on_linux params made.json made --set train.steps=1)" train made.json --out made-too --set train.steps=1
on_linux expect 0 . verify made-too --base "$deep/base" --data text.txt --replay all

# Opening a UNC path from an untrusted adapter would make Windows log in to that server, so it is
# refused. This path has that form, but names no host.
mkdir adapter
printf '{"base_model_name_or_path": "\\\\\\\\.\\\\none\\\\base"}' >adapter/adapter_config.json
expect 7 'is on another machine' generate adapter --prompt a

# Wine stores an ACL as a Unix mode that gives the group the user's rights, so check only the bits
# for others.
expect 0 . key new "$typed\\secret.key"
[ "$(stat -c %a "$deep/secret.key" | cut -c3-)" = 0 ] || fail "others may read the key"
expect 0 . key show "$whole\\secret.key"
chmod 644 "$deep/secret.key"
expect 7 'lets other users read the secret key.*icacls' key show "$whole\\secret.key"
[ -z "$(find . -name '.gone-*')" ] || fail "replaced files were left behind"

#!/bin/sh
# Arguments and files that cmd.exe, Windows PowerShell or Windows' editors have mangled must be
# refused with the cause, and the commands that Gradmill suggests must work in those shells.
#
#   shells.sh ZIP LINUX-PROGRAM
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
job_write job 1

# These are the arguments that arrive for ".\my run\" --resume, for ~\run, and for 'two words' in cmd.exe.
expect 2 'leave that backslash out' train job.json --out '.\my run" --resume'
expect 2 'leave that backslash out' generate '.\my run"' --chat
expect 2 'USERPROFILE' train job.json --out '~\run'
[ ! -e ./~ ] || fail "a folder named ~ was made"
expect 0 params train job.json --out '~run'
expect 2 'use double quotes' generate run --prompt "'two" "words'"
on_linux expect 0 params train job.json --out "'a\"b'"
! grep quote said.txt || fail "Linux speaks of the shells of Windows"

expect 4 'does not allow the name "run-12:30"' train job.json --out ./run-12:30
expect 4 'does not allow the name "aux"' train job.json --out aux

iconv -t UTF-16LE job.json | { printf '\377\376' && cat; } >wide.json
expect 3 'wide.json:1: .*is UTF-16' train wide.json --dry-run
sed 's/"text.txt"/"C:\\Users\\text.txt"/' job.json >escape.json
expect 3 'write a path with slashes' train escape.json --dry-run
sed 's/"text.txt"/"data\\text.txt"/' job.json >tab.json
expect 4 'write the path with slashes' train tab.json --dry-run
printf '\377\376b\0r\0' | "$exe" join - 2>&1 | grep -q 'is UTF-16' || fail "join does not name the encoding"

for verb in join generate service worker price; do
    expect 0 '^example: ' $verb --help
    ! grep "^example: .*'" said.txt || fail "cmd.exe cannot run the example of $verb"
done

expect 0 '^usage: ' '/?'
expect 0 '^example: ' train '/?'
expect 0 '"####' eval --help-all

# The suggested options must contain no quotes that a shell could strip, and must work.
tar -xJf "$sources/tests/stored/version3.txz" --no-same-owner base
echo '{% for m in messages %}{{ m.content }}<|end|>{% endfor %}' >base/chat_template.jinja
{ echo text,category && seq 20 | sed 's/.*/number &,odd/'; } >labels.csv
expect 0 'to train a classifier' init base labels.csv --out plain.json
advice=$(sed -n "s/^gradmill init: warning: .*, use \(--set [^'\"]*\)$/\1/p" said.txt)
# shellcheck disable=SC2086 # options
expect 0 . init base labels.csv --out labels.json $advice
grep -q '"output": "category"' labels.json || fail "the advice has not chosen the columns"
sed '1s/$/,label/; 2,$s/$/,1/' labels.csv >numbers.csv
expect '[03]' 'without the column "label"' init base numbers.csv --out numbers.json
printf 'text\ncaf\351 noir\n' >excel.csv
expect 3 'CSV UTF-8' init base excel.csv --out excel.json

# The Python package is not available on Windows, so messages must advise WSL2 instead of pip.
echo PAR1 >table.parquet
expect 3 WSL2 init base table.parquet --out table.json
! grep pip said.txt || fail "init advises pip"
expect 3 WSL2 merge base --gguf
! grep pip said.txt || fail "merge advises pip"

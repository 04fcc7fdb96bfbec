#!/bin/sh
# gradmill bench as people run it: structure and refusals, never speeds.
#
#   bench.sh GRADMILL
set -eu
. tests/cli/lib.sh

# fits COLUMNS FILE WHAT: no line of a table is as long as a terminal is wide.
fits() {
    [ -z "$(grep -v '^gradmill bench: ' "$2" | awk -v columns="$1" 'length >= columns')" ] ||
        fail "$3 does not fit $1 columns"
}

"$gradmill" key new worker.key >/dev/null
quick="--quick --memory 64MiB --sustain 100ms --device cpu --reserve-memory 256MiB"

# A signed report, its table, its drawing.
# shellcheck disable=SC2086 # the words are options
expect 0 'exact-f32/1 matmul 512 x 512 x 512' bench $quick --out a.report --key worker.key --svg a.svg
for figure in 'copy 64 MiB\|copy' 'tensor25/1 matmul 512' 'tensor24/2 matmul 512' 'int8/1 matmul 512' 'host to device' 'device to host' 'launch' 'round trip' 'stream add' 'tensor root' \
    'stream adamw' 'training step small gpt' 'training step small llama' 'training step mlp' 'training step convnet' 'sustained' 'disk write' 'disk read' 'QLoRA: fits none'; do
    grep -q "$figure" said.txt || fail "the table has no line of $figure"
done
for unit in tokens samples; do # training steps have one name for two kinds
    grep -q "$unit/s  " said.txt || fail "no training step is in $unit/s"
done
fits 80 said.txt "the table"
[ -s a.report ] || fail "there is no report"
grep -q '</svg>' a.svg || fail "the drawing has no end"
[ "$(find . -name '.gradmill-bench*' | wc -l)" -eq 0 ] || fail "a file of the disk's measurement stayed"

# What was written is what was measured: shown again, drawn again to the same bytes.
cp said.txt first.txt
expect 0 'signed\|measured' bench --show a.report --svg b.svg
cmp a.svg b.svg || fail "the same report gives another drawing"
grep -v '^gradmill bench' first.txt >first.table
grep -v '^gradmill bench' said.txt >again.table
cmp first.table again.table || fail "the report shows other figures than those that were measured"

# It has a price, unless the benchmark has warned that it could not get consistent figures.
grep -q 'has no price' first.txt || expect 0 '^[0-9.]*[1-9][0-9.]* credits per hour' price a.report

# JSON: one object, whose figures are those of their samples.
"$gradmill" bench --show a.report --json >report.json
[ "$(wc -l <report.json)" -eq 1 ] || fail "--json is not one line"
if command -v python3 >/dev/null; then
    python3 - <<'END' || fail "the JSON is not what docs/reference/bench.md says"
import json
r = json.load(open("report.json"))
d = r["devices"][0]
machine = next(int(line.split()[1]) for line in open("/proc/meminfo") if line.startswith("MemTotal:"))
assert 0 < d["memory_bytes"] <= (machine - 256 * 1024) * 1024, "--reserve-memory is not left free"
assert r["quick"] and d["device"] == "cpu" and "exact-f32/1" in d["profiles"]
assert r["topology"].startswith("<?xml") and "HostName" not in r["topology"].replace('name="HostName" value=""', "")
for f in d["figures"] + r["figures"]:
    ns = sorted(f["samples_ns"])
    middle = ns[len(ns) // 2] * 1e-9
    value = middle / f["work"] if f["unit"] == "s" else f["work"] / middle
    assert abs(value - f["median"]) <= 1e-9 * value and f["low"] <= f["median"] <= f["high"], f
assert d["sustained"]["runs_ns"] and all(n > 0 for n in d["sustained"]["runs_ns"])
END
fi

# Other people's CBOR and COSE read it by docs/internals/format-attest.md.
python=
for candidate in python3 /usr/bin/python3; do
    "$candidate" -c 'import cbor2, cryptography' 2>/dev/null && python=$candidate && break
done
if [ -n "$python" ]; then
    "$python" - <<'END' || fail "a stranger's reader refuses the report"
import cbor2, hashlib, json
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
protected, unprotected, payload, signature = cbor2.loads(open("a.report", "rb").read()[3:])
claims, header = cbor2.loads(payload), cbor2.loads(protected)
x = claims[8][1][-2]
assert header == {1: -19, 4: hashlib.sha256(bytes.fromhex("a301012006215820") + x).digest(),
                  16: "application/gradmill-bench+cwt"} and unprotected == {}
Ed25519PublicKey.from_public_bytes(x).verify(signature, cbor2.dumps(["Signature1", protected, b"", payload]))
assert cbor2.dumps(claims, canonical=True) == payload
assert set(claims) == {6, 8, 265, 270, 271, -65546} and claims[265] == "urn:gradmill:bench:1"
ours, theirs = json.load(open("report.json")), claims[-65546]
assert theirs[4].decode() == ours["topology"] and theirs[3] is True
for device, said in zip(theirs[6], ours["devices"]):
    assert device[1] == said["device"] and device[7] == said["memory_bytes"]
    for (_, profile, name, work, flops, size, ns), figure in zip(device[12], said["figures"]):
        if (figure["profile"] or "").startswith(("tensor", "int8")):
            assert profile is None
            figure["name"] = figure["profile"] + " " + figure["name"]
        assert (name or None, work, flops, size, ns) == (
            figure["name"], figure["work"], figure["flops"], figure["bytes"], figure["samples_ns"])
END
fi

# Beside itself everything is as fast as before; a report of another machine is allowed, and said.
expect 0 '1.00 x' bench --show a.report --compare a.report
grep -q ' faster$\| slower$' said.txt && fail "a report differs from itself"
fits 80 said.txt "the comparison"
COLUMNS=50 expect 0 '1.00 x' bench --show a.report --compare a.report
fits 50 said.txt "the narrow comparison"
"$gradmill" bench --show a.report --compare a.report --json | grep -q '"times_as_fast":1.0' ||
    fail "--compare --json has no factor"

# Nothing is overwritten, and what cannot be written is said before anything is measured.
expect 4 'a.report: exists already' bench --out a.report --key worker.key
expect 4 'a.svg: exists already' bench --svg a.svg
expect 4 'nowhere: cannot write' bench --out nowhere/b.report --key worker.key
expect 4 'nowhere: cannot create' bench --quick --dir nowhere --device cpu
expect 2 'needs --key' bench --out b.report
expect 2 'nothing for --out' bench --show a.report --out b.report --key worker.key
expect 4 'no.key' bench --out b.report --key no.key
expect 4 'no device "abacus"' bench --quick --device abacus
expect 2 'an hour at most' bench --sustain 2h
[ ! -e b.report ] || fail "a refused run wrote a report"

# What is no report, and one that was changed.
expect 3 'worker.key.pub: ' bench --show worker.key.pub
expect 4 'none.report' bench --show none.report
expect 3 'worker.key.pub' bench --quick --compare worker.key.pub
cp a.report changed.report
printf 'changed' | dd of=changed.report bs=1 seek="$(($(wc -c <a.report) - 10))" conv=notrunc 2>/dev/null
expect 7 'changed.report: ' bench --show changed.report
head -c 2000 a.report >short.report
expect 3 'short.report: ' bench --show short.report

# Ctrl-C: no half report, no drawing, no file on the disk that was measured.
"$gradmill" bench --device cpu --out c.report --key worker.key --svg c.svg >stopped.txt 2>&1 &
pid=$!
while ! grep -qs SigCgt "/proc/$pid/status" || ! grep -q 'SigBlk:.*[1-9a-f]' "/proc/$pid/status"; do
    kill -0 "$pid" || fail "bench ended by itself"
done
kill -INT "$pid"
status=0
wait "$pid" || status=$?
[ $status -eq 9 ] || fail "Ctrl-C: exit code $status, expected 9: $(cat stopped.txt)"
[ ! -e c.report ] && [ ! -e c.svg ] || fail "a stopped run wrote something"

# A disk that takes no more: said, with nothing left behind.
(
    ulimit -f 64
    expect 4 'cannot write a file in it' bench --quick --device cpu --out d.report --key worker.key
    expect 4 'b2.svg: ' bench --show a.report --svg b2.svg/c.svg
) || exit 1
[ "$(find . -name 'd.report*' -o -name '.gradmill-bench*' | wc -l)" -eq 0 ] ||
    fail "a full disk left something behind"

# A full disk, where one can be had without being root.
if [ -w /dev/full ]; then
    status=0
    "$gradmill" bench --show a.report >/dev/full 2>said.txt || status=$?
    [ $status -eq 4 ] || fail "a full disk behind standard output: exit code $status"
fi

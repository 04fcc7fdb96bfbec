#!/bin/sh
# test_resnet.sh GRADMILL [LIBRARY]: a worker that rounds the operands of an exported residual network is banned, and anybody
# can check offline that one of its convolutions is wrong. An honest worker passes its audits, and the job ends with the hash of
# local training. With LIBRARY the network is the published ResNet-18, and GM_PYTHON names a Python that can export it.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
here=$(realpath "$(dirname "$0")")
python=python3 modules=
[ $# -lt 2 ] || python=${GM_PYTHON:-build-torch/bin/python} modules='torch timm'
# shellcheck disable=SC2086
if ! "$python" -c 'import importlib.util as u, sys; sys.exit(not all(map(u.find_spec, sys.argv[1:])))' $modules; then
    echo "SKIPPED: this needs $python $modules"
    exit 77
fi
market_open "$(realpath "$1")"
GRADMILL_THREADS=1 GRADMILL_LIBRARY=${2:+$(realpath "$2")} PYTHONPATH="$here/../../python" \
    "$python" -B "$here/resnet.py" "$dir/export" ${2:+published} || fail "the network was not exported"
cat >"$dir/job.json" <<END
{ "version": 3, "name": "resnet",
  "model": { "config": "export/graph.json", "weights": "export/model.safetensors" },
  "data": { "kind": "arrays", "x": "export/x.npy", "y": "export/y.npy" },
  "train": { "steps": 3, "batch": 6, "shards": 3, "optimizer": { "name": "sgd", "lr": 1e-3 } } }
END
train_alone job

# Succeeds if one of the broker's fraud proofs is about a convolution, and leaves its path in
# $proof.
convolution_proven() {
    for proof in "$dir"/broker/fraud/*.fraud; do
        "$gradmill" verify "$proof" 2>&1 | grep -Eq '\(conv(2d|_grad|\))' && return 0
    done
    return 1
}

honest_audited() {
    "$gradmill" verify "$dir/honest/receipts" --key "$dir/broker.key.pub" 2>&1 | grep -Eq 'answer received, (audited|replayed)'
}

broker_start --segments never
worker_start house
worker_start honest
until_true grep -q 'slot 0' "$dir/honest.log"
# Which task a cheater gets depends on timing, and a replay may convict it before an audit does. New
# cheaters are therefore started until an audit proves a convolution wrong.
liars=0
until convolution_proven; do
    liar=liar$((liars += 1))
    worker_start $liar --lie low
    until_true grep -q 'slot 0' "$dir/$liar.log"
    job_until job grep -q "key $(key_hex $liar) is banned" "$dir/broker.log"
    finish TERM $liar
    ! late || fail "no fraud proof is about a convolution"
done
honest_audited || job_until job honest_audited
! grep -q "key $(key_hex honest) is banned" "$dir/broker.log" || fail "the honest worker was banned"
for name in honest house broker; do
    finish TERM $name
done

cp "$proof" "$dir/proof"
rm -rf "$dir/broker" "$dir/export"
"$gradmill" verify "$dir/proof" >"$dir/verify.txt" || fail "the proof does not hold: $(cat "$dir/verify.txt")"
cat "$dir/verify.txt"
say "ok: liar $liars was proven wrong in $(wc -c <"$dir/proof") bytes"

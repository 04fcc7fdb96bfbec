#!/bin/sh
# The start-up scripts of the Kubernetes and HTCondor examples, through a second life: on a volume whose modes
# kubelet has changed, and in a sandbox that has only what HTCondor carries along.
python=$PWD/build-hub/bin/python
"$python" -c 'import yaml' 2>/dev/null || { echo "PyYAML is not here: scripts/install-deps --lint"; exit 77; }
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
examples=$PWD/examples

# The image's program. Its broker stays on the loopback and keeps its state in --dir, since neither a database
# nor a bucket is here; the variables that would lead to the bucket are written down.
mkdir "$dir/bin"
cat >"$dir/bin/gradmill" <<END
#!/bin/sh
export GRADMILL_PRIORITY=normal
[ "\$1" = broker ] || exec "$gradmill" "\$@"
env >"$dir/environment"
unset GRADMILL_STORE
skip=
for word in "\$@"; do
    shift
    case \$skip\$word in
    --blobs | --listen) skip=skip ;;
    --standby | skip*) skip= ;;
    *) set -- "\$@" "\$word" ;;
    esac
done
exec "$gradmill" "\$@" --listen "$address" --json
END
chmod +x "$dir/bin/gradmill"
PATH=$dir/bin:$PATH

launch() { # NAME COMMAND...
    name=$1
    shift
    : >"$dir/$name.log"
    "$@" >>"$dir/$name.log" 2>&1 &
    echo $! >"$dir/$name.pid"
}
pod_start() { launch "$1" "$python" tests/e2e/pod.py "$examples/$2" "$dir/$1" "${3:-3}"; }
secret_put() { printf %s "$3" >"$dir/$1/secret/$2"; } # POD KEY VALUE

# job_run WORKER: a new job, which the worker does alone.
jobs=0
job_run() {
    jobs=$((jobs + 1))
    job_write "job$jobs" "$jobs" 1 0
    job_submit "job$jobs"
    until_true worked "$1"
    job_wait
}
worked() {
    runs "$1" || fail "$1 has ended"
    job_over
}

# ---- Kubernetes ----

mkdir -p "$dir/broker/secret" "$dir/broker/volume" "$dir/pod/secret" "$dir/pod/volume"
cp "$dir/broker.key" "$dir/house.key.pub" "$dir/broker/secret"
for key in store blobs AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY; do secret_put broker $key unused; done
cp "$dir/broker.key.pub" "$dir/pod/secret"
cp "$dir/house.key" "$dir/pod/secret/workers.key"
secret_put pod broker "$address"

pod_start broker brokers.yaml
until_true broker_ready
pod_start pod batch/kubernetes.yaml
job_run pod
for name in pod broker; do finish TERM $name; done

secret_put broker AWS_REGION eu-central-1
secret_put broker AWS_ENDPOINT_URL http://127.0.0.1:9
pod_start broker brokers.yaml
until_true broker_ready
for line in GRADMILL_STORE=unused AWS_REGION=eu-central-1 AWS_ENDPOINT_URL=http://127.0.0.1:9; do
    grep -qx $line "$dir/environment" || fail "the broker is not given $line"
done
pod_start pod batch/kubernetes.yaml
job_run pod
finish TERM pod
say "ok: both pods come back on their volumes"

mv "$dir/pod/secret/workers.key" "$dir/pod/secret/workers-1.key"
pod_start pod batch/kubernetes.yaml 16
job_run pod
until_true has_label gradmill-16
finish TERM pod
say "ok: the seventeenth pod works with the next key"

# ---- HTCondor ----

submitted() { # COMMAND [PROCESS]: its value in the submit file
    sed -n "s/^$1 *= *//p" "$examples/batch/htcondor.sub" |
        sed "s/\$(Cluster)/7/g; s/\$(Process)/${2:-0}/g; s,tcp://HOST:7700,$address,; s/,/ /g"
}
outputs=$(submitted transfer_output_files)
[ "$outputs" != "$(submitted transfer_output_files 1)" ] || fail "the workers' outputs overwrite each other"
mkdir "$dir/spool"

# One stay on a machine, which ends in an eviction; $attested counts the results in the spool then.
stay() {
    rm -rf "$dir/sandbox"
    cp -r "$dir/spool" "$dir/sandbox"
    cp "$dir/broker.key.pub" "$dir/sandbox"
    install -m 644 "$dir/house.key" "$dir/sandbox/workers.key"
    # shellcheck disable=SC2046 # a list of arguments
    launch condor env -C "$dir/sandbox" "$examples/batch/$(submitted executable)" $(submitted arguments)
    job_run condor
    until_true has_label 7.0
    finish TERM condor
    [ "$code" = 75 ] || fail "evicted, it ends with $code"
    for output in $outputs; do
        cp -r "$dir/sandbox/$output" "$dir/spool" || fail "the job would be held"
    done
    attested=$(grep -rao urn:gradmill:attestation:1 "$dir/spool" | wc -l)
}
stay
first=$attested
[ "$first" -gt 0 ] || fail "the receipts stayed on the machine"
mv "$dir/spool" "$dir/first"
cp -r "$dir/first" "$dir/spool"
stay
for file in "$dir"/first/*/*; do
    cmp -n "$(wc -c <"$file")" "$file" "$dir/spool/${file#"$dir"/first/}" || fail "the first stay's receipts are lost"
done
[ "$attested" -gt "$first" ] || fail "the second stay's receipts are lost"
[ -z "$(find "$dir/spool" -name blobs)" ] || fail "the cache is carried along"
say "ok: an evicted worker keeps its receipts"

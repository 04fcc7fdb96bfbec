#!/bin/sh
# Tests the start-up scripts of the Kubernetes and HTCondor examples across a restart: on a volume
# whose permissions kubelet has changed, and in a sandbox that has only the files that HTCondor
# transfers.
#
#   test_deploy.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/template.sh
. "$(dirname "$0")/template.sh"
yaml_require
template_open "$@"
examples=$PWD/examples

# This wrapper replaces the image's gradmill. It makes the broker listen on the loopback and keep
# its state in --dir, since there is no database or bucket here. It saves the environment, which has
# the bucket's settings.
rm "$dir/bin/gradmill"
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

pod_start() { # NAME MANIFEST [ORDINAL]
    case $2 in /*) manifest=$2 ;; *) manifest=$examples/$2 && template_ran "examples/$2" ;; esac
    launch "$1" "$python" tests/e2e/pod.py "$manifest" "$dir/$1" "${3:-3}" "$driver"
}
secret_put() { printf %s "$3" >"$dir/$1/secret/$2"; } # POD KEY VALUE

# job_run WORKER: submits a new job, and waits until WORKER has done it without help.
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
has_slots "$dir/pod/volume/gradmill-worker" 3=cuda || fail "the pod does not work on its GPU"
for name in pod broker; do finish TERM $name; done

secret_put broker AWS_REGION eu-central-1
secret_put broker AWS_ENDPOINT_URL http://127.0.0.1:9
pod_start broker brokers.yaml
until_true broker_ready
for line in GRADMILL_STORE=unused AWS_REGION=eu-central-1 AWS_ENDPOINT_URL=http://127.0.0.1:9; do
    grep -qx $line "$dir/environment" || fail "the broker is not given $line"
done
sed 's/&gpus "1"/\&gpus "0"/' "$examples/batch/kubernetes.yaml" >"$dir/no-gpu.yaml"
pod_start pod "$dir/no-gpu.yaml"
job_run pod
has_slots "$dir/pod/volume/gradmill-worker" 3=cpu || fail "a pod without a GPU does not work on its CPU"
finish TERM pod
say "ok: both pods come back on their volumes"

mv "$dir/pod/secret/workers.key" "$dir/pod/secret/workers-1.key"
pod_start pod "$dir/no-gpu.yaml" 16
job_run pod
until_true has_label gradmill-16
finish TERM pod
say "ok: the seventeenth pod works with the next key"

if [ "$(trials yes no no)" = yes ]; then
    sed 's/&gpus "1"/\&gpus "2"/' "$examples/batch/kubernetes.yaml" >"$dir/two-gpus.yaml"
    pod_start pod "$dir/two-gpus.yaml" 9
    job_run pod
    has_slots "$dir/pod/volume/gradmill-worker" 2=cuda 3=cuda || fail "pods with two GPUs have overlapping slots"
    finish TERM pod
    say "ok: with two GPUs each, the tenth pod has the next key's second pair of slots"
fi

train_runs() { runs train || fail "the Job's pod has ended"; has_steps "$dir/train/volume/model" 0; }
export HF_HOME="$dir/train/volume/huggingface"
lora_prepare "$dir/train/volume" 100
pod_start train batch/kubernetes-train.yaml
until_true train_runs
finish TERM train
[ "$code" = 75 ] || fail "evicted, the Job's pod ends with $code"
pod_start train batch/kubernetes-train.yaml
finish 0 train
[ "$code" = 0 ] || fail "the Job's second pod ends with $code"
grep -q 'on cuda:0' "$dir/train.log" || fail "the Job does not train on its GPU"
grep -q 'step [1-9]' "$dir/train.log" || fail "the Job's second pod began anew"
same_adapter "$dir/train/volume/model"

# ---- HTCondor ----

submitted() { # COMMAND [PROCESS]: its value in the submit file
    sed -n "s/^$1 *= *//p" "$examples/batch/htcondor.sub" |
        sed "s/\$(Cluster)/7/g; s/\$(Process)/${2:-0}/g; s,tcp://HOST:7700,$address,; s/,/ /g"
}
outputs=$(submitted transfer_output_files)
[ "$outputs" != "$(submitted transfer_output_files 1)" ] || fail "the workers' outputs overwrite each other"
mkdir "$dir/spool"

# Runs the worker as one HTCondor job until it is evicted. Sets $attested to the number of signed
# results that are then in the spool.
stay() { # SLOT=BACKEND GPUS [VARIABLE=VALUE...]
    slots=$1
    printf 'TotalGPUs = 4\nGPUs = %s\nGPUs_Capability = 8.6\n' "$2" >"$dir/machine.ad"
    shift 2
    set -- _CONDOR_MACHINE_AD="$dir/machine.ad" "$@"
    rm -rf "$dir/sandbox"
    cp -r "$dir/spool" "$dir/sandbox"
    cp "$dir/broker.key.pub" "$dir/sandbox"
    install -m 644 "$dir/house.key" "$dir/sandbox/workers.key"
    # shellcheck disable=SC2046 # a list of arguments
    launch condor env -C "$dir/sandbox" "$@" "$examples/batch/$(submitted executable)" $(submitted arguments)
    job_run condor
    until_true has_label 7.0
    has_slots "$dir/sandbox/worker" "$slots" || fail "HTCondor's worker does not have $slots"
    finish TERM condor
    [ "$code" = 75 ] || fail "evicted, it ends with $code"
    for output in $outputs; do
        cp -r "$dir/sandbox/$output" "$dir/spool" || fail "the job would be held"
    done
    attested=$(grep -rao urn:gradmill:attestation:1 "$dir/spool" | wc -l)
}
stay 0=cuda 1 _CONDOR_AssignedGPUs=GPU-10111213 LD_LIBRARY_PATH="$driver"
first=$attested
[ "$first" -gt 0 ] || fail "the receipts stayed on the machine"
mv "$dir/spool" "$dir/first"
cp -r "$dir/first" "$dir/spool"
stay 0=cpu 0 _CONDOR_AssignedGPUs=10000
for file in "$dir"/first/*/*; do
    cmp -n "$(wc -c <"$file")" "$file" "$dir/spool/${file#"$dir"/first/}" || fail "the first stay's receipts are lost"
done
[ "$attested" -gt "$first" ] || fail "the second stay's receipts are lost"
[ -z "$(find "$dir/spool" -name blobs)" ] || fail "the cache is carried along"
template_ran examples/batch/htcondor.sub "examples/batch/$(submitted executable)"
say "ok: an evicted worker keeps its receipts"
templates_all_ran deploy

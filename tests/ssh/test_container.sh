#!/bin/sh
# Tests --ssh with a container like RunPod's: root logs in at an exposed port with the command that
# RunPod prints, the container's own disk is small, a volume is mounted at /workspace, and the
# image's variables are set at the end of ~/.bashrc.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
server=$(realpath "$(dirname "$0")/../cli/hub_server.py")
hosts_open "$@"
portable_make

job_write first 1 1 0
sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 512, "n_layer": 1/' config.json
"$gradmill" train first.json --out base --threads 1 --json >/dev/null || fail "no model to begin with"
cat >job.json <<END
{ "version": 1, "name": "lora", "model": { "base": "good/base" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 3, "batch": 2, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END

host_make pod 'PermitRootLogin prohibit-password'
mv laptop/.ssh/id_ed25519 laptop/.ssh/pod_key # ssh finds it only by -i
: >laptop/.ssh/config
printed="ssh root@$ip -p 2222 -i ~/.ssh/pod_key"
hub_start "$server" pod
mkdir disk volume
cat >pod.setup <<END
set -e
mount -t tmpfs -o size=16m,mode=755 tmpfs $dir/disk
cd $dir/disk
mkdir -p root workspace old proc sys dev run/sshd .$dir
for name in usr etc bin sbin lib lib64; do
    if [ -L /\$name ]; then cp -P /\$name .; elif [ -d /\$name ]; then mkdir \$name && mount --rbind /\$name \$name && mount -o remount,bind,ro \$name; fi
done
cp $dir/pod.config $dir/pod.keys $dir/host_key .$dir
mount --bind $dir/volume workspace
mount --rbind /dev dev
mount -t proc proc proc
mount --rbind /sys sys # Containers have it, and PoCL aborts without the sizes of memory there.
echo '. ~/.bashrc' >root/.profile
printf '%s\n' '[ -z "\$PS1" ] && return' 'source /root/rp_environment' >root/.bashrc
printf 'export %s\n' HF_ENDPOINT=$hub LD_LIBRARY_PATH=/usr/local/nvidia/lib64 RUNPOD_API_KEY=secret >root/rp_environment
pivot_root . old
umount -l /old
END
printf 'root:*:0:0::/root:/bin/bash\nsshd:*:999:999::/run/sshd:/bin/false\n' >pod.passwd
host_setup=". $dir/pod.setup"
host_boot pod
hub_start "$server" laptop
export HF_ENDPOINT="$hub"

ends 4 'the job needs .* more on the disk /, which has' train job.json --vouch --ssh "$printed" --out model
advised=$(sed -n "s|.*/workspace has .*, so use: --ssh '\(.*\)'\$|\1|p" last.log)
[ -n "$advised" ] || fail "no argument with the volume is advised"
$inside "$gradmill" pull good/base >/dev/null 2>&1 || fail "the base cannot be pulled"

# A dry run needs only the base model's config, but must still count the disk space for its
# download.
for link in laptop/.cache/huggingface/hub/models--good--base/snapshots/*/model.safetensors; do
    rm "$(realpath "$link")" "$link"
done
ends 4 'more on the disk /, .*/workspace' train job.json --vouch --ssh "$printed" --dry-run
needed_mib() { sed -n 's/.*the job needs \([0-9]*\).* MiB more.*/\1/p' last.log; }
[ "$(needed_mib)" -ge $((64 + $(wc -c <base/model.safetensors) / 1048576)) ] || fail "the dry run leaves the base out"
ends 0 'device' train job.json --vouch --ssh "$advised" --dry-run
! grep -q 'without the base' last.log || fail "the dry run has not asked the Hub"
[ ! -e volume/.cache/huggingface ] || fail "the dry run has downloaded the base"

laptop train job.json --vouch --ssh "$advised" --out model
[ "$code" = 0 ] || fail "the advised argument has ended with $code"
train_alone job
says "params  $alone"
# The pod can reach a Hub only through the variable that its login sets, so this shows that it was
# used.
ls volume/.cache/huggingface/hub/models--good--base/snapshots/*/model.safetensors >/dev/null || fail "the base is not on the volume"
ls volume/.cache/gradmill/ssh/programs/*/bin/gradmill >/dev/null || fail "the program is not on the volume"
! ls volume/.cache/gradmill/ssh/*/host.sh 2>/dev/null || fail "the job's files are left"

start up up --ssh "ssh -i laptop/.ssh/pod_key ssh://root@$ip:2222/workspace" --dir "$dir/lasting" --threads 1 --listen tcp://127.0.0.1:7700
until_true grep -q 'has arrived' up.log
[ "$(readlink "/proc/$(worker_pid pod)/cwd" | grep -c '/workspace/')" = 1 ] || fail "the worker of up does not use the volume"
worker_has pod environ | grep -qx LD_LIBRARY_PATH=/usr/local/nvidia/lib64 || fail "the worker lacks the image's libraries"
! worker_has pod environ | grep RUNPOD_API_KEY || fail "a variable that is not on the list was taken"
worker_has pod cmdline | grep -qx -e --threads || fail "--threads has not reached the worker"
finish TERM up

# A restarted pool remembers the SSH key, the folder and --threads, even from another directory.
rm up.log
cd base || exit 1
start up up --dir "$dir/lasting"
until_true grep -q 'has arrived' "$dir/up.log"
worker_has pod cmdline | grep -qx -e --threads || fail "--threads is forgotten"
finish TERM up

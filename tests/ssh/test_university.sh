#!/bin/sh
# Tests --ssh with a typical university cluster. Only the login node is reachable from outside. It
# has the scheduler's commands and no GPU, and shares its home folder with the compute nodes.
# Programs cannot be executed from that home, but can from /scratch.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
portable_make
job_write job 2 1 0
train_alone job

# An empty sbatch is enough, since only its presence is checked. As with environment modules, the
# login script puts it on the PATH.
mkdir slurm home scratch
install -m 755 /dev/null slurm/sbatch
echo "PATH=\$PATH:$dir/slurm" >home/.profile
chown -R 1500 home
chmod 1777 scratch
for name in login node1 node2; do
    host_make $name
    accounts_write /nonexistent "$dir/home" >$name.passwd
    host_setup="mount -o bind,noexec $dir/home $dir/home && mount --bind $dir/scratch $dir/scratch"
    host_boot $name
done
nft add rule ip router cut ip saddr 192.168.77.2 ip daddr '{ 10.201.0.12, 10.201.0.13 }' reject
! $inside ssh -n node1 true 2>/dev/null || fail "a node can be reached directly"

printf 'Host gpu\n  HostName 10.201.0.11\n  Port 2222\n  User renter\n  RequestTTY yes\n  RemoteCommand srun --gres=gpu:1 --pty bash\n' >>laptop/.ssh/config
ends 5 'gpu: it has a batch scheduler and no GPU.*ProxyJump' train job.json --vouch --ssh gpu --out model
says 'its RemoteCommand is not run'
! grep uploading last.log || fail "the login node has got the program"

node1='ssh -X -J renter@10.201.0.11:2222 -p 2222 renter@10.201.0.12'
ends 3 "(noexec).* so use: --ssh 'ssh -p 2222 -J renter@10.201.0.11:2222 renter@10.201.0.12:/.*/renter'" \
    train job.json --vouch --ssh "$node1" --device cpu --out model
! grep uploading last.log || fail "noexec is found after the upload"

folder=$dir/scratch/renter
ends 2 'there is no device "cuda:1"' train job.json --vouch --ssh "$node1:$folder" --device cuda:1 --out model
laptop train job.json --ssh "$node1:$folder" --ssh "ssh -J login node2:$folder" --device cpu --threads 1 \
    --out model
has_trained model job
[ "$(grep -c 'its CPU is used' last.log)" = 2 ] || fail "the nodes have not both worked"
[ "$(ls "$folder/.cache/gradmill/ssh")" = programs ] || fail "the job's files are left"
until_true is_clean node1

# Where logins need a second factor, people share one open connection (ControlMaster) among their
# tools.
printf 'Host login\n  ControlMaster auto\n  ControlPath %s/master\n  ControlPersist yes\n' "$dir" >>laptop/.ssh/config
$inside ssh -n login true >/dev/null 2>&1
: >login.keys
ends 7 'Permission denied.*ControlMaster is not shared' train job.json --vouch --ssh login --out other
# A jump through the login node works, since the user's own ssh makes it and does use that shared
# connection.
laptop train job.json --vouch --ssh "ssh -J login node2:$folder" --device cpu --threads 1 --out other
$inside ssh -O exit login 2>/dev/null
[ "$code" = 0 ] || fail "a jump through the open master has ended with $code"

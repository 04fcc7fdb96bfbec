#!/bin/sh
# A `train --ssh` that cannot work must fail with the cause before anything large is transferred,
# and leave nothing behind.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 2 1 0

refused() { # CODE TEXT OPTIONS
    wanted=$1 cause=$2
    shift 2
    ends "$wanted" "$cause" train job.json --out model --vouch "$@"
    [ ! -e model ] || fail "$*: a folder is left"
}

host_make box
host_boot box
# shellcheck disable=SC2016 # these must stay text
for name in '-oProxyCommand=touch${IFS}hacked' 'box;touch hacked' '$(touch hacked)' 'a@-F' box:2222 '' "$(printf 'box\n-v')"; do
    refused 2 'expected .USER@.HOST' "--ssh=$name"
done
for option in --overwrite --profile --memory=1GiB --keep-checkpoints=1; do
    refused 2 "${option%=*} cannot be combined with --ssh: " --ssh box "$option"
done
refused 2 'ProxyCommand is not taken' --ssh 'ssh -o "ProxyCommand touch hacked" box'
refused 2 'threads' --ssh box --threads many
refused 4 'no unfinished run' --ssh box --resume
refused 2 'are the same host' --ssh box --ssh "ssh://renter@$ip:2222"
mkdir -p project.private/pool && : >project.private/pool/state.db && : >project.private/pool/broker.key
ends 4 'project.private is needed .* is something else' train job.json --vouch --ssh box --out project
[ -e project.private/pool/broker.key ] || fail "another broker's folder is deleted"
refused 2 'the job trains no adapter' --ssh box --merge
refused 3 'lr' --ssh box --sweep train.optimizer.lr=1e-2,1e30
! grep -q Accepted box.log || fail "one of these has logged in"

refused 6 'Connection refused' --ssh "ssh://renter@$ip:2223"
printf 'Host *\n  LogLevel QUIET\n' >>"$HOME/.ssh/config"
refused 7 'Permission denied' --ssh "ssh://stranger@$ip:2222"
[ "$(grep -c 'Permission denied' last.log)" = 1 ] || fail "ssh's refusal is shown, and would overwrite its next prompt"

printf '#!/bin/sh\necho "7.5, 550.54.14"; echo "8.9, 550.54.14"; echo "; reboot, 1"\n' >bin/nvidia-smi
# shellcheck disable=SC2016 # the script's own argument
printf '#!/bin/sh\n[ "$1" = -m ] && echo riscv64 || echo Linux\n' >./uname
chmod +x bin/nvidia-smi uname
mkdir tools && cp bin/nvidia-smi tools
host_make card "SetEnv PATH=$dir/tools:/usr/bin:/bin"
host_boot card
refused 5 'has no gradmill.*run: ./run portable 75,89 550$' --ssh card
host_own card
refused 5 'its GPU does not work.*--device cpu' --ssh card
ends 0 'card: its CPU is used' train job.json --vouch --ssh card --device cpu --dry-run
rm card/.local/bin/gradmill
portable_make
printf '#!/bin/sh\nexit 127\n' >tools/getconf
printf '#!/bin/sh\necho "ldd (GNU libc) 2.17"\n' >tools/ldd
chmod +x tools/getconf tools/ldd
refused 3 'it has glibc 2.17, but a program from here needs 2.28' --ssh card
! grep -q uploading last.log || fail "glibc is checked after the upload"
mv uname tools
refused 3 'it runs Linux riscv64' --ssh card
until_true is_clean card

host_make small
host_setup="mount -t tmpfs -o size=8m,uid=1500 tmpfs $dir/small"
host_boot small
refused 4 'small: the job needs .* more on the disk.*--ssh .small:/' --ssh small
! grep -q uploading last.log || fail "the disk is checked after the upload"
ends 4 'small: the job needs .* more on the disk' train job.json --vouch --ssh small --dry-run
mkdir large && chown 1500 large
host_make moved "SetEnv XDG_CACHE_HOME=$dir/large"
host_setup="mount -t tmpfs -o size=8m,uid=1500 tmpfs $dir/moved"
host_boot moved
ends 0 'device' train job.json --vouch --ssh moved --dry-run
[ -d large/gradmill/ssh/programs ] || fail "XDG_CACHE_HOME is not followed"

host_own box
# Behind a gateway a second account would be a second host, but here it leads to the same machine,
# which must be noticed.
sed -n 's/^renter/other/p' box.passwd >other && cat other >>box.passwd
refused 2 'are the same host' --ssh box --ssh other@box
! grep -q GatewayPorts last.log || fail "a tunnel on the loopback is reported"
refused 5 'asks for GPUs, and it has none' --ssh box --device gpus
mkdir full && mount -t tmpfs -o size=8m tmpfs full
ends 4 "more on this machine's disk" train job.json --vouch --ssh box --out full/model
ends 4 "more on this machine's disk" train job.json --vouch --ssh box --out full/model --dry-run
umount full

host_make open 'GatewayPorts yes'
host_own open
host_boot open
ends 0 'open: its SSH server opens the tunnel.s port .* to its network' train job.json --vouch --ssh open --dry-run

host_make closed 'AllowTcpForwarding no'
host_own closed
host_boot closed
refused 7 'closed: its SSH server allows no reverse tunnel' --ssh box --ssh closed
until_true is_clean closed
until_true is_clean box

host_make proxied 'ForceCommand echo Your client must ask for a terminal'
host_boot proxied
refused 3 'cannot copy a file.*must ask for a terminal.*proxied login' --ssh proxied

rm host_key host_key.pub
ssh-keygen -q -t ed25519 -N '' -f host_key
host_halt box
host_boot box
refused 7 'box: cannot log in: Host key verification failed' --ssh box
says 'REMOTE HOST IDENTIFICATION HAS CHANGED'
says "forget the old key with: ssh-keygen -R '.10.201.0.11.:2222'"
! grep -q Accepted box.log || fail "it has logged in to a host whose key has changed"
[ ! -e hacked ] || fail "a name has become a command"

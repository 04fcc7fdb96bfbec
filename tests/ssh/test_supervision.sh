#!/bin/sh
# Subjects the real host.sh to the failures that life_model.c simulates, and expects the same
# behaviour: refused logins, a full disk, another login node, killed processes, and a worker that was
# started under another protocol.
GM_E2E_PATIENCE_S=${GM_E2E_PATIENCE_S:-1200}
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
command -v bindfs >/dev/null && command -v setfacl >/dev/null && [ -c /dev/fuse ] || exit 77
hosts_open "$@"
job_write short 4 2 0
job_write job 1000000 2 0
train_alone short

# node_boot NAME: boots the host with NAME as its own host name.
node_boot() {
    host_setup="$host_setup && exec unshare --uts sh -c 'echo $1 >/proc/sys/kernel/hostname &&
        exec /usr/sbin/sshd -D -e -f $dir/$1.config'"
    host_boot "$1"
}
each_kill() { for each in $(host_pids "$1" "$2"); do kill -KILL "$each" 2>/dev/null; done; } # HOST TEXT
hang_up() { each_kill "$1" '^sshd[a-z-]*: renter'; }
name_lead() { sed -i "/^Host one\$/,/HostName/s/HostName .*/HostName $1/" "$HOME/.ssh/config"; } # ADDRESS
worker_key() { echo "$HOME/.local/state/gradmill/pools/$(cut -d " " -f 3 model.private/pool/private)"/hosts/*.key; }
steps() { grep -o '"step":[0-9]*' said.log | cut -d : -f 2; }
is_past() { is_saying . && [ "$(steps | tail -n 1)" -gt "$1" ] 2>/dev/null; }
advances() { until_true is_past $(($(steps | tail -n 1) + 20)); }
has_said() { is_saying "$2" && [ "$(grep -c -e "$2" said.log)" -ge "$1" ]; } # COUNT TEXT
train_start() {
    start said train job.json --vouch --ssh one --out model --json
    until_true is_past 20
    worker=$(worker_pid one)
}
nothing_lost() { # TROUBLE
    advances
    steps | sort -c -n || fail "$1 has set the job back"
    [ "$(worker_pid one)" = "$worker" ] || fail "$1: the worker was replaced"
    say "ok: $1 has lost no step"
}

# ---- a home folder on FUSE, with leftovers of other runs ----

# FUSE, like NFS, renames a file that is deleted while it is open.
host_make odd 'SetEnv CDPATH=.:/usr'
host_own odd
root=odd/.cache/gradmill/ssh
mkdir -p $root/00000000000000aa $root/00000000000000bb $root/00000000000000cc $root/not-one-of-ours0
for id in aa cc; do : >$root/00000000000000$id/seen; done
touch -d '13 hours ago' $root/00000000000000aa/seen $root/00000000000000bb $root/not-one-of-ours0
host_setup="bindfs $dir/odd $dir/odd"
host_boot odd
laptop train short.json --vouch --ssh odd --out fuse
has_trained fuse short
says 'removed the files of 2 earlier runs'
says "odd: its worker has ended, and the job's files there are deleted"
[ "$(echo $root/*)" = "$root/00000000000000cc $root/not-one-of-ours0" ] || fail "the host has $(echo $root/*)"
! grep 'without a prompt' last.log || fail "a key is taken for a prompt"
host_halt odd

rm -r odd/.cache
setfacl -d -m u::rwx,g::rx,o::rx odd || fail "no default ACL"
host_setup=:
host_boot odd
ssh-keygen -q -p -P '' -N secret -f "$HOME/.ssh/id_ed25519" >/dev/null
printf '#!/bin/sh\necho secret\n' >bin/askpass && chmod +x bin/askpass
export SSH_ASKPASS="$dir/bin/askpass" SSH_ASKPASS_REQUIRE=force
laptop train short.json --vouch --ssh odd --out acl
has_trained acl short
says 'a login without a prompt is refused'
unset SSH_ASKPASS SSH_ASKPASS_REQUIRE
ssh-keygen -q -p -P secret -N '' -f "$HOME/.ssh/id_ed25519" >/dev/null

# A changed host key would end a `train` run at once, but a pool started by `up` keeps trying.
start said up --ssh odd
until_true is_saying 'odd has arrived'
mv "$HOME/.ssh/known_hosts" known_hosts
echo "[$ip]:2222 $(cat "$HOME/.ssh/id_ed25519.pub")" >"$HOME/.ssh/known_hosts"
hang_up odd
until_true is_saying 'Host key verification failed.*trying again'
mv known_hosts "$HOME/.ssh/known_hosts"
until_true is_saying 'the tunnel is back'
kill -TERM "$(pid_of said)"
said_wait
until_true is_clean odd
say "ok: a lasting pool outlasts a wrong host key"
host_halt odd

# ---- two nodes that share a small home ----

mkdir tools && printf '#!/bin/sh\necho b true\n' >tools/busctl && chmod +x tools/busctl
mkdir one && mount -t tmpfs -o size=200m,mode=755 tmpfs one && mounted=$dir/one
host_make one "SetEnv PATH=$dir/tools:/usr/bin:/bin"
first=$ip
host_own one
node_boot one
host_make two
second=$ip
cp one.passwd two.passwd
node_boot two

train_start
is_saying KillUserProcesses || fail "logind's setting is not reported"
folder=$(echo "$dir"/one/.cache/gradmill/ssh/????????????????)
! grep -rqF "$(sed -n 2p "$(worker_key)")" one || fail "the host's disk has the worker's key"

# The host must be retried after more than five refused logins, where earlier releases gave up.
: >one.keys
hang_up one
is_refused() { is_saying . && [ "$(grep -c 'closed by authenticating user' one.log)" -ge 6 ]; }
until_true is_refused
cat "$HOME/.ssh/id_ed25519.pub" >one.keys
until_true has_said 1 'the tunnel is back'
nothing_lost "a time of refusals"

cat /dev/zero >one/fill 2>/dev/null
each_kill one 'host.sh janitor'
hang_up one
until_true has_said 2 'the tunnel is back'
nothing_lost "a cut with a full disk"
[ "$(host_pids one 'host.sh janitor' | wc -l)" -ge 1 ] || fail "a full disk has kept the janitor from starting"
rm one/fill

name_lead "$second"
hang_up one
until_true is_saying 'this login has reached two, while its worker runs on one'
name_lead "$first"
until_true has_said 3 'the tunnel is back'
nothing_lost "a login to another node"

# Kill the user's processes on the host, as logind does at a logout.
each_kill one 'host.sh [rj]\|gradmill worker'
hang_up one
until_true is_saying 'its worker and the timer for its files were killed, although it has not restarted'
has_new_worker() { has_worker one && [ "$(worker_pid one)" != "$worker" ]; }
until_true has_new_worker
say "ok: killed processes are reported and replaced"

name_lead "$second"
hang_up one
until_true has_said 2 'this login has reached two'
kill -INT "$(pid_of said)"
said_wait
says 'one: it is not cleaned up (this login has reached two, while its worker runs on one.*may still run'
! grep 'its worker has ended, and' last.log || fail "a running worker is said to have ended"
has_worker one || fail "a worker that could not be drained is killed"

# The worker's 12-hour limit must still apply when either of the two scripts that enforce it is
# killed.
for guard in janitor runner; do
    each_kill one "host.sh $guard"
    each_kill two 'host.sh janitor'
    touch -d '13 hours ago' "$folder/seen"
    until_true is_clean one
    say "ok: a worker without its $guard ends after 12 hours"
    name_lead "$first"
    rm -r model model.private
    train_start
    folder=$(echo "$dir"/one/.cache/gradmill/ssh/????????????????)
    kill -KILL "$(pid_of said)"
    said_wait
    until_true is_off laptop
done

# ---- a worker of another protocol ----

# The broker would refuse it for ever, and the job would wait.
mv "$folder"/protocol.* "$folder/protocol.1"
earlier=$(worker_pid one)
train_start
[ "$worker" != "$earlier" ] || fail "the worker of another protocol is kept"
advances
say "ok: the worker of another protocol is replaced"
kill -INT "$(pid_of said)"
said_wait
says "its worker has ended, and the job's files there are kept for 12 hours"
! has_worker one || fail "the worker is not drained"

# ---- a host that is given up ----

# The next command rejects the host because its disk is full, but first lets the running worker
# upload its steps.
train_start
advances
before=$(steps | tail -n 1)
kill -KILL "$(pid_of said)"
said_wait
until_true is_off laptop
cat /dev/zero >one/fill 2>/dev/null
ends 4 'one: the job needs' train job.json --vouch --ssh one --out model
until_true is_clean one
rm one/fill
train_start
[ "$(steps | head -n 1)" -ge "$before" ] || fail "giving the host up has lost steps"
say "ok: a host that is given up is drained first"

# ---- a new command on another node ----

kill -KILL "$(pid_of said)"
said_wait
until_true is_off laptop
# Move the address to the other node, so that the command uses the same key and folder there.
ip -n one addr del "$first/24" dev eth0 && ip -n two addr add "$first/24" dev eth0 && ip neigh flush dev wan
start said train job.json --vouch --ssh one --out model --json
until_true is_saying 'That worker is to be replaced by one here'
until_true has_worker two
! has_worker one || fail "both nodes have a worker"
kill -INT "$(pid_of said)"
said_wait
says "its worker has ended, and the job's files there are kept"
say "ok: a worker on another node is ended before it is replaced"
host_halt one
host_halt two

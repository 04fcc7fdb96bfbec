#!/bin/sh
# Tests --ssh with a machine like Vast.ai's: the ssh command that it prints forwards a port, there
# is a direct and a proxied address, and ~/.bashrc puts every login into tmux unless ~/.no_auto_tmux
# exists.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
command -v tmux >/dev/null || exit 77
hosts_open "$@"
job_write job 2 1 0
train_alone job

host_make vast 'Port 2223'
host_own vast
: >laptop/.ssh/config
echo "[$ip]:2223 $(cat host_key.pub)" >>laptop/.ssh/known_hosts
sed -i 's,/bin/sh$,/bin/bash,' vast.passwd
echo '. ~/.bashrc' >vast/.profile
cat >vast/.bashrc <<'END'
[ -z "$PS1" ] && return
if [ ! -e "$HOME/.no_auto_tmux" ] && [ -z "$TMUX" ] && [ -n "$SSH_CONNECTION" ]; then
    touch ~/tmux-was-started
    tmux -S ~/tmux.socket attach-session -t ssh_tmux || tmux -S ~/tmux.socket new-session -s ssh_tmux
    exit
fi
echo 'gradmill: done'
sleep 1000 &
export CUDA_VISIBLE_DEVICES='1 $(touch ~/hacked); `touch ~/hacked`' CUDA_DEVICE_ORDER=
END
host_setup="mount -t tmpfs tmpfs /var/log" # sshd records a login that has a terminal
host_boot vast
printed="ssh -p 2222 renter@$ip -L 8080:localhost:8080"

# Check the setup: an interactive login must really end up in tmux.
# shellcheck disable=SC2086 # these are the words of a command
TERM=xterm $inside $printed -tt </dev/null >/dev/null 2>&1 &
person=$!
until_true test -S vast/tmux.socket
until_true tmux -S vast/tmux.socket has-session -t ssh_tmux
kill $person && wait $person
rm vast/tmux-was-started

laptop train job.json --vouch --ssh "$printed" --out model
has_trained model job
says 'ignored: -L 8080:localhost:8080'
! grep 'could not all be read' last.log || fail "the login has not told its variables"
[ ! -e vast/tmux-was-started ] || fail "the question for the variables has started tmux"

start up up --ssh "$printed -A -R 9090:localhost:22" --listen tcp://127.0.0.1:7700
until_true grep -q 'has arrived' up.log
! $inside ss -Hltn | grep ':8080 ' || fail "the printed port is forwarded"
! ip netns exec vast ss -Hltn | grep ':9090 ' || fail "the host has got a port of the laptop"
# shellcheck disable=SC2016 # it must stay text
worker_has vast environ | grep -qxF 'CUDA_VISIBLE_DEVICES=1 $(touch ~/hacked); `touch ~/hacked`' || fail "a variable is changed"
worker_has vast environ | grep -qx CUDA_DEVICE_ORDER= || fail "an empty variable is lost"
! ls ./*/hacked 2>/dev/null || fail "a variable has become a command"
finish TERM up

ends 2 'are the same host' train job.json --ssh "$printed" --ssh "ssh -p 2223 renter@$ip" --out twins

echo 'sleep 1000' >>vast/.bashrc
laptop train job.json --vouch --ssh "$printed" --out waiting
has_trained waiting job
says 'the variables of its login shell could not all be read'

# Some images lack the first line of this .bashrc, and so run no command at all until
# ~/.no_auto_tmux exists.
sed -i '1d; /^echo/,$d' vast/.bashrc
ends 3 'ssh_tmux' train job.json --vouch --ssh "$printed" --out blocked
touch vast/.no_auto_tmux
laptop train job.json --vouch --ssh "$printed" --out unblocked
has_trained unblocked job

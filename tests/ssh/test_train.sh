#!/bin/sh
# Tests `train --ssh` through a jump host, with an SSH configuration that would forward everything.
# The host must get the program only once, get nothing else from the laptop, and be left clean.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 12 2 0
sed -i 's/"seed": 3,/& "eval_every": 4, "save_every": 8,/' job.json
train_alone job
portable_make

host_make jump
host_boot jump
# This wrapper logs the environment and the host's ports for every SSH command. It also prints a
# greeting, as many login shells do.
cat >spy <<'END'
#!/bin/sh
{ env; ss -Hltn; } >>"$HOME/seen"
printf 'Welcome \033[31m'
exec sh -c "$SSH_ORIGINAL_COMMAND"
END
chmod 755 spy
printf 'A banner \033]0;title\007\n' >banner
host_make box "ForceCommand $dir/spy" "Banner $dir/banner"
host_boot box
nft add rule ip router cut iifname lan ip daddr "$ip" drop # so only the jump host reaches it
cat >>"$HOME/.ssh/config" <<END
  ProxyJump jump
  ForwardAgent yes
  ForwardX11 yes
  SendEnv LAPTOP_*
  SetEnv LAPTOP_SET=secret
  RemoteForward 4444 127.0.0.1:22
  RemoteCommand tmux
  RequestTTY force
  ForkAfterAuthentication yes
  ControlMaster auto
  ControlPath $dir/own-master
  ControlPersist 1h
END
ssh-agent -D -a "$dir/agent" >/dev/null &
echo $! >agent.pid
export SSH_AUTH_SOCK="$dir/agent" DISPLAY=:0 LAPTOP_SENT=secret HF_TOKEN=secret

# Check the setup: with a plain ssh, this configuration does leak variables and the agent.
$inside ssh -o RemoteCommand=none -o ControlPath=none -o ForkAfterAuthentication=no box true </dev/null >/dev/null 2>&1
for leak in LAPTOP_SENT LAPTOP_SET SSH_AUTH_SOCK; do
    grep -q $leak box/seen || fail "the test's configuration does not forward $leak"
done
: >box/seen

# These variables are meant for the user's own broker, and `train --ssh` must ignore them.
export GRADMILL_STORE=postgres://nobody@127.0.0.1:1/none GRADMILL_BROKER=tcp://127.0.0.1:1
laptop train job.json --vouch --ssh box --out model
has_trained model job
for text in 'uploading this version' 'no GPU, so its CPU is used' "params  $alone" 'are deleted' 'rent still runs' \
    'box: A banner'; do
    says "$text"
done
! grep -q "$(printf '\033')" last.log || fail "the host has written to the terminal"
! grep 'secret\|SSH_AUTH_SOCK\|DISPLAY\|SSH_TTY\|:4444 ' box/seen || fail "the host has got something of the laptop's"
[ "$(grep -o '127.0.0.1:[0-9]*' box/seen | sort -u | wc -l)" = 1 ] || fail "there is not exactly one tunnel"
for step in best checkpoint-8; do
    cmp alone-job/$step/model.safetensors model/$step/model.safetensors || fail "$step is not that of train"
    grep -q '"role": "data"' model/$step/provenance.json || fail "$step has no provenance"
done
"$gradmill" verify model --data text.txt --input config=config.json --replay all >replay.log 2>&1 ||
    fail "the result does not replay"
grep -q 'vouched' last.log || fail "the host has computed nothing"
! grep 'two keys collude' last.log || fail "the report speaks of a second key"
until_true is_clean box
if [ -e "$HOME/.config" ] || [ -e own-master ] || [ -n "$(ls "$TMPDIR")" ]; then fail "the laptop is not as it was"; fi

ends 4 'has a model already' train job.json --vouch --ssh box --out model

laptop train job.json --vouch --ssh box --out sweep --sweep train.optimizer.lr=1e-2,1e-3 --json
! grep -q uploading last.log || fail "the program is uploaded again"
says '"event":"sweep"'
cmp alone-job/model.safetensors sweep/lr-1e-2/model.safetensors || fail "the sweep has other weights than train gives"
[ -f sweep/lr-1e-3/best/model.safetensors ] || fail "a job of the sweep has lost its best weights"
if [ ! -f sweep/sweep.html ] || [ -e sweep.private ]; then fail "the sweep has no page, or still its pool"; fi
until_true is_clean box

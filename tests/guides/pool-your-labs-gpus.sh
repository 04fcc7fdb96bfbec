#!/bin/sh
# Follows docs/guides/pool-your-labs-gpus.md, with a shorter job, on three hosts: a server with one port, an
# office that has no route to it, and tinyproxy between them, which connects only to port 443. Every
# participant begins with an empty home folder.
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
for program in ip ss tinyproxy; do
    command -v $program >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
reader_open "$1"
unset XDG_CONFIG_HOME HTTPS_PROXY https_proxy NO_PROXY no_proxy
export GRADMILL_THREADS=1

net=gradmill-$$
for host in server proxy office; do
    ip netns add $net-$host 2>/dev/null || { say "skipped: there are no network namespaces here"; exit 77; }
    hosts="$hosts $net-$host"
    ip -n $net-$host link set lo up
done
cable() { # HOST NETWORK: the proxy is NETWORK.1, and the host NETWORK.2
    ip -n $net-proxy link add "$1" type veth peer name eth0 netns "$net-$1" &&
        ip -n $net-proxy address add "$2.1/24" dev "$1" && ip -n $net-proxy link set "$1" up &&
        ip -n "$net-$1" address add "$2.2/24" dev eth0 && ip -n "$net-$1" link set eth0 up
}
{ cable server 10.78.1 && cable office 10.78.2; } || { say "skipped: there are no veth devices here"; exit 77; }

printf 'Port 3128\nListen 10.78.2.1\nConnectPort 443\n' >"$dir/tinyproxy.conf"
ip netns exec $net-proxy tinyproxy -d -c "$dir/tinyproxy.conf" >"$dir/proxy.log" 2>&1 &
# Prints the ports on which a host listens, except those on the loopback, such as the status page's,
# which other hosts cannot reach.
ports() { ip netns exec "$net-$1" ss -Hltn | awk '$4 !~ /^127[.]/ { sub(/.*:/, "", $4); print $4 }'; }
listens() { [ -n "$(ports "$1")" ]; }
until_true listens proxy

rm "$dir/bin/gradmill"
# shellcheck disable=SC2016 # for the script that is written
printf '#!/bin/sh\nexec ip netns exec "$GM_HOST" "%s" "$@"\n' "$gradmill" >"$dir/bin/gradmill"
chmod +x "$dir/bin/gradmill"
cp -r "$sources/examples" "$dir/"
sed -i 's/"steps": 200/"steps": 8/; s/"warmup": 20/"warmup": 2/; s/"seq": 128/"seq": 32/' "$dir/examples/bytes-gpt/job.json"
sed -i 's/"n_layer": 4/"n_layer": 1/; s/"n_embd": 128/"n_embd": 32/' "$dir/examples/bytes-gpt/config.json"

be() { # PARTICIPANT HOST: the invitations have come by mail
    export HOME="$dir/$1" GM_HOST="$net-$2"
    unset HTTPS_PROXY
    [ -d "$HOME" ] || { mkdir "$HOME" && ln -s ../examples "$HOME/"; }
    cd "$HOME" || exit 1
    [ "$1" = server ] || cp ../server/*.txt .
}
offered() { [ "$(be server server && gradmill status --json | grep -c '"worker"')" -ge 2 ]; }

reader_follow pool-your-labs-gpus.md -e 's/broker.example.org/10.78.1.2/; s/proxy.example.org/10.78.2.1/' \
    -e 's/^# On the server/be server server/; s/^# On a workstation/be desk office/' \
    -e 's/^# As the \([a-z]*\) team/be \1 office/' \
    -e '/ >worker.log /a desk=$!; until_true offered'

[ "$(ports server)" = 443 ] || fail "the server listens at $(ports server)"
"$gradmill" train "$dir/examples/bytes-gpt/job.json" --out "$dir/alone" >"$dir/alone.log" 2>&1 || fail "training alone failed"
for team in vision speech; do
    cmp "$dir/alone/model.safetensors" "$dir/$team/model/model.safetensors" || fail "$team got other weights"
done
gradmill verify "$dir/desk/gradmill-worker/receipts" --json | grep -q '"received":true' || fail "the workstation did no work"
reader_saw 'desk-1.*office'

refused() { # WHAT COMMAND...
    what=$1
    shift
    "$@" >"$dir/refused.log" 2>&1
    [ $? -eq 7 ] || fail "$what was not refused"
}
# shellcheck disable=SC2154 # set among the guide's commands
refused "the removed worker" wait "$desk"
be speech office
[ "$(gradmill status --json | wc -l)" -eq 1 ] || fail "a buyer sees the jobs of another"
be stranger office
export HTTPS_PROXY=http://10.78.2.1:3128
refused "a used invitation" gradmill join "$(cat vision.txt)"
gradmill join "$(sed 's/ invitation.*//' vision.txt)" >/dev/null 2>&1
refused "a stranger's job" gradmill submit examples/bytes-gpt/job.json

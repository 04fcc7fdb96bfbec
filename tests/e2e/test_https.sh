#!/bin/sh
# Runs a whole job through nginx, set up as in docs/reference/network.md: directly, through an HTTP
# proxy, and across a restart of nginx. When a connection fails, the error must say what kind of
# server answered.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
PATH=$PATH:/usr/sbin
for program in nginx tinyproxy openssl; do
    command -v $program >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
market_open "$1"
mode_choose "${2:-}"
unset HTTPS_PROXY https_proxy NO_PROXY no_proxy REQUESTS_CA_BUNDLE CURL_CA_BUNDLE SSL_CERT_FILE
own=$port
port_next() {
    port=$((port + 1))
    while port_taken $port; do port=$((port + 1)); done
}
port_next; web=$port
port_next; plain=$port
port_next; proxy=$port
port_next; nobody=$port

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$dir/tls.key" -out "$dir/tls.pem" 2>/dev/null || fail "no certificate"
documented=$(sed -n "/^location \/ {/,/^}/{s/7700/$own/;p}" docs/reference/network.md)
[ -n "$documented" ] || fail "the manual has no settings for nginx"
cat >"$dir/nginx.conf" <<END
daemon off; master_process off; pid $dir/nginx.id; error_log stderr;
events {}
http {
    access_log off; client_body_temp_path $dir; proxy_temp_path $dir;
    fastcgi_temp_path $dir; uwsgi_temp_path $dir; scgi_temp_path $dir;
    server {
        listen 127.0.0.1:$web ssl http2; listen 127.0.0.1:$plain;
        ssl_certificate $dir/tls.pem; ssl_certificate_key $dir/tls.key;
        $documented
        location /bare { proxy_pass http://127.0.0.1:$own; }
        location /down { proxy_pass http://127.0.0.1:$nobody; }
        location /login { return 302 /elsewhere; }
    }
}
END
listens() { grep -q ":$(printf %04X "$1") 00000000:0000 0A" /proc/net/tcp; }
nginx_start() {
    nginx -e stderr -c "$dir/nginx.conf" >>"$dir/nginx.log" 2>&1 &
    echo $! >"$dir/nginx.pid"
    until_true listens $web
}
printf 'Port %s\nListen 127.0.0.1\nConnectPort %s\n' $proxy $web >"$dir/tinyproxy.conf"
tinyproxy -d -c "$dir/tinyproxy.conf" >"$dir/proxy.log" 2>&1 &
echo $! >"$dir/proxy.pid"
nginx_start
broker_start --closed

# A client with a bad address keeps retrying, so all these failure cases run in parallel.
cases=0
fails_with() { # ADDRESS TEXT
    cases=$((cases + 1))
    start "case$cases" status --broker "$1" --broker-key "$dir/broker.key.pub" --key "$dir/broker.key"
    echo "$2" >"$dir/case$cases.expected"
}
fails_with wss://127.0.0.1:$web 'certificate.*name its file in SSL_CERT_FILE'
export SSL_CERT_FILE="$dir/tls.pem"
fails_with wss://localhost:$web "subject name.*localhost"
fails_with wss://127.0.0.1:$web/bare 'nginx.* answers HTTP 426: .*Upgrade and Connection headers'
fails_with wss://127.0.0.1:$web/down 'nginx.* answers HTTP 502: it cannot reach the broker'
fails_with wss://127.0.0.1:$web/login 'HTTP 302: it redirects'
fails_with "wss://127.0.0.1:$own" 'no TLS server answers there'
fails_with tcp://127.0.0.1:$plain 'a web server answers there.*wss://'
fails_with https://127.0.0.1:$web "has the address wss://127.0.0.1:$web"
for case in $(seq $cases); do
    until_true grep -q -f "$dir/case$case.expected" "$dir/case$case.log"
    finish KILL "case$case"
done
say "ok: $cases failures name what answered"

steps=$((40 * pace * stretch))
job_write job $steps 2 0.2 16
train_alone job
address=wss://127.0.0.1:$web/pool
operate members add "$dir/requester.key.pub" --role buyer >/dev/null || fail "the operator is not heard"
worker_start house --proxy http://127.0.0.1:$proxy
start guest worker --join "$(operate invite --role worker 2>/dev/null)" --dir "$dir/guest" --threads 1
job_submit job
until_true has_tokens guest verdict
finish KILL nginx
at=$(address=tcp://127.0.0.1:$own job_number step)
mode_stretch "$at" $steps
nginx_start
job_wait
same_params "through nginx"
mode_check "$at" guest
grep -q "CONNECT 127.0.0.1:$web" "$dir/proxy.log" || fail "the trusted worker did not use its proxy"

key_make stranger
"$gradmill" status --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/stranger.key" 2>&1 |
    grep -q 'not a member' || fail "a stranger is let in"

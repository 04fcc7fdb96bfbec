#!/bin/sh
# ssh.sh DIST: checks that the gradmill from the release archive uploads itself over SSH to a host
# that has none of its dependencies, and no Python or compiler.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/../ssh/hosts.sh"
if [ -z "${GM_SSH_INSIDE:-}" ]; then
    unpacked=$(mktemp -d)
    trap 'rm -rf "$unpacked"' EXIT
    tar -xzf "$1"/gradmill-*-linux-*.tar.gz -C "$unpacked" --strip-components 1
    (hosts_open "$unpacked/bin/gradmill")
    exit
fi
hosts_open "$@"
job_write job 12 2 0
train_alone job

host_make bare
for name in libsodium libnng libhwloc libsqlite3 libjansson libcbor libyaml libcurl libmicrohttpd libmbed libOpenCL; do
    for file in /usr/lib/*-linux-gnu/"$name"*.so* /usr/bin/python3 /usr/bin/cc; do
        [ ! -f "$file" ] || host_setup="$host_setup && mount --bind /dev/null $(realpath "$file")"
    done
done
host_boot bare
laptop train job.json --vouch --ssh bare --out model
has_trained model job
says 'uploading this version'
says 'A vouched key alone signed'
until_true is_clean bare

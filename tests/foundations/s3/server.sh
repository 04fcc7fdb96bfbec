# shellcheck shell=sh disable=SC2034
# Runs an S3-compatible server for a test, on the loopback. It is SeaweedFS, which GM_WEED names or
# `scripts/install-deps --all-tests` fetches with micromamba.
#
#   bucket_start FOLDER     creates an empty bucket at $bucket_url, and sets the AWS_* variables;
#                           exits with 77 if SeaweedFS is missing
#   bucket_stop
set -u
weed=${GM_WEED:-build-tools/bin/weed}
bucket_pid=

# Finds eight consecutive free ports, below the system's ephemeral range.
bucket_ports() {
    bucket_port=$((20000 + $$ % 1500 * 8))
    for offset in 0 1 2 3 4 5 6 7; do
        while grep -q "^ *[0-9]*: [0-9A-F]*:$(printf %04X $((bucket_port + offset))) " /proc/net/tcp; do
            bucket_port=$((bucket_port + 8))
        done
    done
}

bucket_start() {
    if ! command -v "$weed" >/dev/null || ! command -v curl >/dev/null; then
        echo "SKIPPED: no SeaweedFS here (GM_WEED names its program)"
        exit 77
    fi
    bucket_ports
    mkdir -p "$1/seaweed"
    export AWS_ACCESS_KEY_ID=tests AWS_SECRET_ACCESS_KEY=a/secret+of=tests AWS_REGION=us-east-1
    export AWS_ENDPOINT_URL="http://127.0.0.1:$bucket_port"
    cat >"$1/seaweed.json" <<END
{ "identities": [ { "name": "tests", "actions": [ "Admin", "Read", "Write", "List", "Tagging" ],
    "credentials": [ { "accessKey": "$AWS_ACCESS_KEY_ID", "secretKey": "$AWS_SECRET_ACCESS_KEY" } ] } ] }
END
    "$weed" server -dir="$1/seaweed" -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3 -s3.config="$1/seaweed.json" \
        -s3.port="$bucket_port" -s3.port.grpc=$((bucket_port + 1)) -s3.port.iceberg=0 -master.port=$((bucket_port + 2)) \
        -master.port.grpc=$((bucket_port + 3)) -volume.port=$((bucket_port + 4)) -volume.port.grpc=$((bucket_port + 5)) \
        -filer.port=$((bucket_port + 6)) -filer.port.grpc=$((bucket_port + 7)) -volume.max=50 \
        -master.volumeSizeLimitMB=64 >"$1/seaweed.log" 2>&1 &
    bucket_pid=$!
    bucket_tries=0
    until curl -sf -o /dev/null -X PUT --aws-sigv4 "aws:amz:us-east-1:s3" \
        --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$AWS_ENDPOINT_URL/gradmill"; do
        bucket_tries=$((bucket_tries + 1))
        if [ "$bucket_tries" -gt 300 ] || ! kill -0 "$bucket_pid" 2>/dev/null; then
            tail "$1/seaweed.log"
            exit 1
        fi
        sleep 0.2
    done
    # SeaweedFS needs some seconds to create its first volumes, so retry an upload until it works.
    until curl -sf -o /dev/null -T "$1/seaweed.json" --aws-sigv4 "aws:amz:us-east-1:s3" \
        --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$AWS_ENDPOINT_URL/gradmill/first"; do
        bucket_tries=$((bucket_tries + 1))
        [ "$bucket_tries" -lt 300 ] || { tail "$1/seaweed.log" && exit 1; }
    done
    bucket_url=s3://gradmill/blobs
}

bucket_stop() {
    [ -z "$bucket_pid" ] || { kill -KILL "$bucket_pid" && wait "$bucket_pid"; } 2>/dev/null
    bucket_pid=
}

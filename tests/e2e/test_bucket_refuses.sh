#!/bin/sh
# While the S3 bucket rejects the broker's credentials, `submit` must say why it waits, and it must
# continue once they are fixed.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/foundations/s3/server.sh
. "$(dirname "$0")/../foundations/s3/server.sh"
trap 'result=$?; bucket_stop; (exit $result); market_close' EXIT
bucket_start "$dir"
key_id=$AWS_ACCESS_KEY_ID secret=$AWS_SECRET_ACCESS_KEY
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_PROFILE
export AWS_SHARED_CREDENTIALS_FILE="$dir/credentials"

secret_set() {
    printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' "$key_id" "$1" >"$dir/next"
    mv "$dir/next" "$dir/credentials"
}

secret_set "$secret"
broker_start --blobs "$bucket_url"
job_write job 2 1 0
secret_set wrong
# The broker rereads the credentials file only after a while, so submit until a submission stalls.
told() {
    grep -qs 'retrying: .*storage is failing.*403' "$dir/buyer.log" && return 0
    [ -f "$dir/buyer.pid" ] && runs buyer && return 1
    echo more >>"$dir/text.txt"
    start buyer submit "$dir/job.json" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
    return 1
}
until_true told
secret_set "$secret"
wait "$(pid_of buyer)" || fail "submit ended with $?"
rm "$dir/buyer.pid"
say "ok: the buyer is told that the broker's storage is failing"

#!/bin/sh
# Temporary credentials expire under a running broker and are renewed in their file: its uploads and its
# presigned URLs work again without a restart. renewal.sh GRADMILL
# shellcheck source=tests/foundations/s3/mock.sh
. "$(dirname "$0")/mock.sh"
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../../e2e/market.sh"
market_open "$1"

"$python" "$(dirname "$0")/s3_mock.py" >"$dir/store.url" &
echo $! >"$dir/store.pid"
until_true grep -qs http "$dir/store.url"
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_PROFILE AWS_ENDPOINT_URL_S3 GRADMILL_S3_ADDRESSING
AWS_ENDPOINT_URL=$(cat "$dir/store.url")
export AWS_ENDPOINT_URL AWS_REGION=eu-central-1 AWS_SHARED_CREDENTIALS_FILE="$dir/credentials" no_proxy=127.0.0.1

store() { curl -sf -X POST "$AWS_ENDPOINT_URL/$1"; }

credentials_write() {
    PYTHONPATH=$(dirname "$0") "$python" -c 'import sys, s3_mock; print(s3_mock.profile(sys.argv[1]))' "$1" \
        >"$dir/credentials.new"
    mv "$dir/credentials.new" "$dir/credentials"
}

# fetched NAME: fetches and checks the weights, and sets $presigned to the number of presigned
# requests that the S3 server served for them.
fetched() {
    before=$(store _presigned)
    params=$(ask fetch "$job" --out "$dir/$1" --json 2>"$dir/$1.txt" | text_field params)
    [ "$params" = "$alone" ] || fail "$1: params $params, alone $alone"
    presigned=$(($(store _presigned) - before))
}

job_write wide 1 1 0
sed -i 's/"n_positions": 16/"n_positions": 20000/' "$dir/config.json" # one tensor of 1.28 MB
train_alone wide
credentials_write ASIA1
broker_start --blobs s3://gradmill/blobs --blobs-at "$AWS_ENDPOINT_URL"
worker_start house
job_submit wide
job_wait
fetched first
[ "$presigned" -gt 0 ] || fail "the weights did not come from the bucket"

store '_expire?ASIA1' >/dev/null
fetched expired
grep -q 'HTTP 400 ExpiredToken' "$dir/expired.txt" || fail "the requester is not told why: $(cat "$dir/expired.txt")"

# A job with other initial weights has new blobs, which the broker cannot store until the
# credentials are renewed.
sed 's/"init_seed": 7/"init_seed": 8/; s/"wide"/"other"/' "$dir/wide.json" >"$dir/other.json"
train_alone other
(job_submit other && echo "$job" >"$dir/job.txt") &
submitter=$!
until_true grep -q "credentials have expired; renew profile \[default\] in $dir/credentials" "$dir/broker.log"
credentials_write ASIA2
wait "$submitter" || fail "the job was not taken after the renewal"
job=$(cat "$dir/job.txt")
job_wait
fetched renewed
[ "$presigned" -gt 0 ] || fail "the weights did not come from the bucket after the renewal"
say "ok: uploads and presigned URLs use the renewed credentials"

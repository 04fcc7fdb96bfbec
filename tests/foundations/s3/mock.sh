# shellcheck shell=sh
# Setup for the tests that use s3_mock.py. It sets $python to an interpreter with boto3, or skips
# the test.
python=/usr/bin/python3
export PYTHONDONTWRITEBYTECODE=1
if ! "$python" -c 'import boto3' 2>/dev/null; then
    echo "SKIPPED: $python cannot import boto3 (Debian: python3-boto3)"
    exit 77
fi

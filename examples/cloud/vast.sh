#!/bin/sh
# Bids for interruptible GPUs at Vast (docs/guides/rent-cards.md). This script has not been tested
# against a real cloud. Set IMAGE to your copy of the image from docker/README.md. Start two groups of
# cards, which check each other, with an invitation each and with offers of different hosts:
#
#   vastai search offers --type bid 'num_gpus=1 gpu_ram>=24 disk_space>=100 inet_down>=500' -o dph
#   INVITATION=$(cat cards-a.txt) vast.sh DOLLARS-AN-HOUR OFFER...
#   INVITATION=$(cat cards-b.txt) vast.sh DOLLARS-AN-HOUR OFFER...
#   vastai destroy instances ID...
#
# An instance costs money until it is destroyed, even after its worker has exited. vastai takes
# variables only as arguments, so other users of this machine can see the invitation while it runs.
set -eu
bid=${1:?the bid in dollars an hour, and then the ids of offers}
shift
line=$(printf '%s\n' "$INVITATION" | cut -d "'" -f 2) # without any command around it
# shellcheck disable=SC2016 # The instance's shell expands these, and Vast sets CONTAINER_ID there.
worker='exec gradmill worker --label "$CONTAINER_ID" "$@"'
for offer in "$@"; do
    vastai create instance "$offer" --image "$IMAGE" --disk 100 --bid_price "$bid" --label gradmill \
        --cancel-unavail --env "-e GRADMILL_JOIN='$line'" --entrypoint sh \
        --args -c "$worker" sh --device gpus --disk 60GiB \
        --hub https://huggingface.co --priority normal --grace 20s
done

# Interruptible cards on any cloud that SkyPilot knows (docs/guides/rent-cards.md). No cloud was tried.
# Copy a release archive to gradmill.tar.gz in the current folder. Then start two groups of cards, which check
# each other, with an invitation each:
#
#   for group in a b; do INVITATION=$(cat "cards-$group.txt") sky jobs launch skypilot.yaml --num-jobs 5 --secret INVITATION; done
#   sky jobs cancel --all
#
# SkyPilot replaces a card that is preempted, and ends its instance when the worker exits.
name: gradmill
resources:
  accelerators: {L4: 1, A10G: 1, RTX4090: 1}
  memory: 16+
  disk_size: 100
  use_spot: true
  job_recovery: # Without this, any failure on a living machine is final.
    recover_on_exit_codes: [75] # The worker was told to leave.
    max_restarts_on_errors: 3 # A missing GPU (exit code 5) may recur on every machine, so it has a limit.
secrets:
  INVITATION: null
file_mounts:
  ~/gradmill.tar.gz: gradmill.tar.gz
setup: |
  mkdir -p ~/gradmill
  tar -xzf ~/gradmill.tar.gz -C ~/gradmill --strip-components 1
run: |
  export GRADMILL_JOIN="$INVITATION"
  exec ~/gradmill/bin/gradmill worker --label "$SKYPILOT_MANAGED_JOB_ID" --device gpus --disk 60GiB \
      --hub https://huggingface.co --priority normal --grace 20s --exit-when-idle 30m

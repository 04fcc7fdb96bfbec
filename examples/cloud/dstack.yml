# An interruptible card through dstack (docs/guides/rent-cards.md). No cloud was tried.
# Put your copy of the image of docker/README.md below, and create a fleet. Then start two groups of
# cards, which check each other, with an invitation each:
#
#   for group in a b; do for i in $(seq 5); do
#       INVITATION=$(cat "cards-$group.txt") dstack apply -f dstack.yml --name "gradmill-$group-$i" --yes --detach
#   done; done
#   for group in a b; do for i in $(seq 5); do dstack stop "gradmill-$group-$i" --yes; done; done
#
# Each card is a run of its own, since dstack restarts all nodes of a run when one is lost.
type: task
name: gradmill
image: registry.example.org/gradmill
working_dir: /home/gradmill
env:
  - INVITATION
# dstack stops a run with SIGINT to an interactive shell, which would not pass it on, and kills it 10 seconds later.
commands:
  - >-
    export GRADMILL_JOIN="$INVITATION" &&
    exec gradmill worker --label "$DSTACK_RUN_NAME" --device gpus --disk 60GiB
    --hub https://huggingface.co --priority normal --grace 8s --exit-when-idle 30m
resources:
  gpu: nvidia:24GB.. # the image serves no other vendor
  memory: 16GB..
  disk: 100GB..
spot_policy: auto
max_price: 0.5
retry:
  on_events: [no-capacity, interruption]
  duration: 2h
idle_duration: 0s

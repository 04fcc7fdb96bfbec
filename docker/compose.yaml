# A broker, a trusted worker (house) and an ordinary worker on one machine. In this folder:
#
#   docker compose up                                         # on the CPU
#   docker compose -f compose.yaml -f compose.gpu.yaml up     # the worker on NVIDIA GPUs as well
#
# The first start creates the keys. Each service keeps its secret key in its own volume.
name: gradmill

x-member: &member
  image: gradmill
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 5m # SIGTERM: a worker finishes its task first
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  keys:
    <<: *member
    build:
      context: ..
      dockerfile: docker/Dockerfile
    restart: "no"
    network_mode: none
    volumes:
      - broker:/home/gradmill/broker
      - house:/home/gradmill/house
      - worker:/home/gradmill/worker
    entrypoint: [sh, -euc]
    command:
      - |
        for member in broker house worker; do
          [ -e $$member/own.key ] || gradmill key new $$member/own.key
        done
        cp broker/own.key.pub house/broker.pub
        cp broker/own.key.pub worker/broker.pub
        cp house/own.key.pub broker/house.pub

  broker:
    <<: *member
    depends_on: &keys
      keys: {condition: service_completed_successfully}
    volumes: ["broker:/home/gradmill/broker"]
    working_dir: /home/gradmill/broker
    command: broker --open --key own.key --house house.pub --listen tcp://0.0.0.0:7700
    # For buyers and workers on this machine; "7700:7700" or "443:7700" lets others in, who may then read jobs' data.
    ports: ["127.0.0.1:7700:7700"]
    healthcheck:
      test: gradmill status --key own.key --broker tcp://127.0.0.1:7700 --broker-key own.key.pub
      interval: 30s

  house:
    <<: *member
    depends_on: *keys
    volumes: ["house:/home/gradmill/house"]
    working_dir: /home/gradmill/house
    environment: {HOME: /home/gradmill/house}
    command: worker --key own.key --broker tcp://broker:7700 --broker-key broker.pub

  worker:
    <<: *member
    depends_on: *keys
    volumes: ["worker:/home/gradmill/worker"]
    working_dir: /home/gradmill/worker
    environment: {HOME: /home/gradmill/worker} # drivers cache compiled kernels there
    command: worker --key own.key --broker tcp://broker:7700 --broker-key broker.pub --device all

volumes:
  broker:
  house:
  worker:

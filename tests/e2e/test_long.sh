#!/bin/sh
# Trains a model with so many layers that its tasks name more tensors than fit into a message of the
# first release's protocol.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
. "$(dirname "$0")/market.sh"
market_open "$1"

job_write deep 1 1 0
sed -i 's/"n_layer": 1/"n_layer": 40/; s/"n_embd": 16/"n_embd": 4/' "$dir/config.json"
train_alone deep
broker_start
worker_start house
worker_start a
job_submit deep
job_wait
same_params "a model of 40 layers"

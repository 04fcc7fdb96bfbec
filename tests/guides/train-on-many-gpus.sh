#!/bin/sh
# Follows docs/guides/train-on-many-gpus.md, with a smaller model.
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
export GRADMILL_THREADS=1

cp -r "$sources/examples" .
sed -i 's/"n_layer": 4/"n_layer": 1/; s/"n_embd": 128/"n_embd": 16/' examples/bytes-gpt/config.json
offered() { [ "$(gradmill offers --json | wc -l)" -ge 4 ]; }

reader_follow train-on-many-gpus.md -e "s,tcp://127.0.0.1:7700,$address," -e 's/"seq": 64/"seq": 16/' \
    -e "/^market=\\\$!/a until_true port_taken $port" -e '/ --dry-run$/i until_true offered'

reader_saw 'in each round 4 replicas take 30 inner steps'
reader_saw 'done  *round 4/4'
reader_saw '4 replicas of round 4 were recomputed here: 4 right'
reader_saw 'round 4, recomputed in full, gives'

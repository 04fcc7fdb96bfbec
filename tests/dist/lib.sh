# What the scripts of this folder share: . tests/dist/lib.sh. Each runs in the root of the tree, with
# a folder of its own, $work, which goes when it ends.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# The one archive in the folder that the build filled: $archive.
archive_find() {
    archive=$(ls "$1"/gradmill-*-linux-*.tar.gz)
    [ -f "$archive" ] || fail "$1 holds no archive, or several"
}

# A small job in a folder of its own: job_write FOLDER makes job.json and what it names.
job_write() {
    seq 1 6000 >"$1/text.txt"
    cat >"$1/config.json" <<'END'
{"model_type": "gpt2", "n_layer": 1, "n_head": 2, "n_embd": 18, "n_positions": 32,
 "vocab_size": 256, "resid_pdrop": 0, "embd_pdrop": 0, "attn_pdrop": 0}
END
    cat >"$1/job.json" <<'END'
{"version": 1, "name": "small", "model": {"config": "config.json", "init_seed": 5},
 "data": {"kind": "bytes", "path": "text.txt", "validation": 0.1},
 "train": {"steps": 5, "batch": 6, "seq": 24, "shards": 3, "seed": 9, "clip_norm": 1.0,
           "optimizer": {"name": "adamw", "lr": 0.003, "weight_decay": 0.1}}}
END
}

# The hash of the weights that `train --json` told last.
params() { sed -n 's/.*"params":"\([0-9a-f]*\)".*/\1/p' "$1"; }

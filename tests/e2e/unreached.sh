# test_unreached.sh and tests/stored/make_unreached share this job, most of whose work is too
# expensive to audit.
# shellcheck shell=sh disable=SC2154,SC2034

# Writes the job. Auditing a tile of a softmax needs a whole row, and these rows exceed the limit of
# 16 MiB, so every result must be replayed.
wide_write() {
    python3 -B - "$dir" <<'END' || fail "the job was not written"
import json, pathlib, struct, sys
folder, row = pathlib.Path(sys.argv[1]), 4_400_000
for name, width in ("x", row), ("y", 1):
    header = str({"descr": "|u1", "fortran_order": False, "shape": (2, width)}).ljust(117) + "\n"
    data = (bytes(range(256)) * (row // 64))[:2 * width]
    (folder / f"{name}.npy").write_bytes(b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header.encode() + data)
text = json.dumps({"w": {"dtype": "F32", "shape": [1], "data_offsets": [0, 4]}}).encode()
(folder / "w.safetensors").write_bytes(struct.pack("<Q", len(text)) + text + struct.pack("<f", 0.001))
(folder / "graph.json").write_text(json.dumps({
    "model_type": "gradmill-graph", "version": 1, "parameters": [["w", [1]]], "x": "u8", "y": "u32",
    "fields": [["image", "x", [row]], ["label", "y", []]], "loss": 8,
    "nodes": [["scale_by", [1, 0]], *(["softmax", [3 + i], [1]] for i in range(4)), ["sum", [7]]]}))
END
    cat >"$dir/wide.json" <<END
{ "version": 3, "name": "wide", "model": { "config": "graph.json", "weights": "w.safetensors" },
  "data": { "kind": "arrays", "x": "x.npy", "y": "y.npy" }, "verify": { "replay": 0 },
  "train": { "steps": 1, "batch": 1, "shards": 1, "optimizer": { "name": "sgd", "lr": 1e-12 } } }
END
}

# Submits the job and leaves it waiting: worker `a` computes its segment, and no other worker can
# replay it.
wide_strand() {
    broker_start --segments always --price 1
    worker_start a
    until_true grep -q 'slot 0' "$dir/a.log"
    operate credit "$dir/requester.key.pub" 1 >/dev/null || fail "no credits"
    job=$(ask submit "$dir/wide.json" --budget 1 --json 2>"$dir/submit.txt" | text_field job)
    worker_start house --no-segments
    until_true job_says 'no other owner is connected that could repeat it'
}

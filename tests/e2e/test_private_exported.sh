#!/bin/sh
# Three sites train exported models with dropout and frozen tensors, without PyTorch. Under secure aggregation the model
# learns, and its frozen table travels to each site once and never back.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
tagger=$(realpath "$(dirname "$0")/../training/model/exported/tagger")
market_open "$(realpath "$1")"
cd "$dir" || exit 1
export XDG_CACHE_HOME="$dir/cache" XDG_CONFIG_HOME="$dir/settings" GRADMILL_THREADS=1
table_bytes=1048576

refused() { # TEXT COMMAND...
    text=$1
    shift
    "$@" >said.txt 2>&1 && fail "$* was accepted"
    tr -s '\n ' ' ' <said.txt | grep -q -e "$text" || fail "$* said: $(cat said.txt)"
}
card_of() { "$gradmill" data add "$1" "$2" --policy "$3" --dir "$4" --json | text_field card; }
blob_bytes() { # in|out
    page_get broker "$(text_field page <broker.log)metrics" | sed -n "s/^gradmill_blob_bytes_total{way=\"$1\"} //p"
}

# A record is an id, and its class is the sign of the first number in that row of a frozen table.
python3 - <<'END' || fail "no graph"
import json, os, random, struct

def npy(path, values):
    header = str({"descr": "<u4", "fortran_order": False, "shape": (len(values), 1)}).ljust(117) + "\n"
    with open(path, "wb") as file:
        file.write(b"\x93NUMPY\1\0\x76\0" + header.encode() + struct.pack(f"<{len(values)}I", *values))

ROWS = 1 << 16
table = [random.choice((-1, 1)) * random.uniform(0.5, 1) for _ in range(4 * ROWS)]
graph = {"model_type": "gradmill-graph", "version": 1, "parameters": [["head", [2, 4]]], "frozen": [["table", [ROWS, 4]]],
         "x": "u32", "y": "u32", "fields": [["id", "x", []], ["label", "y", []]],
         "nodes": [["embedding", [1, 2]], ["dropout", [4], [0.1]], ["matmul", [5, 0], [0, 1, 0]], ["cross_entropy", [6, 3]]],
         "loss": 7, "count": 7, "logits": 6, "labels": 3}
for folder in ("buyer", "records1", "records2", "records3", "beyond"):
    os.mkdir(folder)
    ids = random.sample(range(ROWS), 100)
    npy(f"{folder}/x.npy", ids[:-1] + [ROWS] if folder == "beyond" else ids)
    npy(f"{folder}/y.npy", [table[4 * at] > 0 for at in ids])
    with open(f"{folder}/people.txt", "w") as people, open(f"{folder}/graph.json", "w") as file:
        print(*range(100), sep="\n", file=people)
        json.dump(graph, file)
header = json.dumps({"head": {"dtype": "F32", "shape": [2, 4], "data_offsets": [0, 32]},
                     "table": {"dtype": "F32", "shape": [ROWS, 4], "data_offsets": [32, 32 + 16 * ROWS]}}).encode()
with open("buyer/model.safetensors", "wb") as file:
    file.write(struct.pack("<Q", len(header)) + header + bytes(32) + struct.pack(f"<{len(table)}f", *table))
END

echo '{ "buyers": ["'"$(key_hex requester)"'"], "epsilon": 20, "delta": 1e-5, "budget": "tags" }' >plain.json
cp -r "$tagger" tagger
seq 48 >tagger/people.txt
for site in 1 2 3; do "$gradmill" data key --dir site$site >site$site.peer || fail "site $site has no key"; done
cards='' tags=''
for site in 1 2 3; do
    peers=$(for other in 1 2 3; do [ $other = $site ] || sed 's/.*/"&"/' site$other.peer; done | paste -sd,)
    echo "{ \"buyers\": [\"$(key_hex requester)\"], \"epsilon\": 20, \"delta\": 1e-5, \"peers\": [$peers] }" >policy$site.json
    cards="$cards${cards:+,}\"$(card_of ids$site records$site policy$site.json site$site)\""
    tags="$tags${tags:+,}\"$(card_of tags$site tagger plain.json site$site)\""
done
refused 'sample 99 has 65536 in "id"' "$gradmill" data add ids beyond --policy plain.json --dir other
cat >buyer/job.json <<END
{ "version": 3, "name": "ids", "model": { "config": "graph.json", "weights": "model.safetensors" },
  "data": { "kind": "private", "x": "x.npy", "y": "y.npy", "sets": [$cards] },
  "train": { "steps": 6, "batch": 120, "rounds": { "local_steps": 2, "lr": 1, "combine": "secure" },
             "optimizer": { "name": "sgd", "lr": 1 } } }
END

broker_start --http 127.0.0.1:0
for name in house site1 site2 site3; do worker_start $name; done

# The swapped graph would misread the records, although their types and shapes match. The coupled
# one cannot be trained one record at a time.
sed 's/"id", "x", \[\]\], \["label", "y"/"id", "y", []], ["label", "x"/' buyer/graph.json >buyer/swapped.json
sed 's/^{/{"couples_samples": true, /' buyer/graph.json >buyer/coupled.json
refused 'was not made for this graph.*other fields' ask submit buyer/job.json --set model.config=swapped.json
refused 'u8\[20\].*was not made for this graph' ask submit buyer/job.json --set "data.sets=[$tags]"
refused 'one record at a time' ask submit buyer/job.json --set model.config=coupled.json

ask submit buyer/job.json --out result >said.txt 2>&1 || fail "the job failed: $(cat said.txt)"
! grep -q -i 'warning.*audit' said.txt || fail "nobody audits sites, but: $(cat said.txt)"
for site in 1 2 3; do
    [ "$("$gradmill" data show ids$site --dir site$site --json | number_field steps)" = 12 ] || fail "site $site missed a round"
done
# The table is sent four times: to each site, and to the trusted worker for the validation loss.
[ $(($(blob_bytes out) / table_bytes)) -eq 4 ] || fail "the broker has sent $(blob_bytes out) bytes"
[ $(($(blob_bytes in) / table_bytes)) -eq 1 ] || fail "the broker has received $(blob_bytes in) bytes"
! grep -aq table result/model.safetensors || fail "the result has the frozen table"
for line in 'person-level differential privacy' 'Sites: 3' 'at most 12' 'Clipping norm: 1' 'Secure aggregation: yes'; do
    grep -q "$line" result/README.md || fail "the model card lacks \"$line\""
done
"$gradmill" verify result >said.txt 2>&1 || fail "the result is damaged: $(cat said.txt)"
"$gradmill" eval result buyer --json >eval.json 2>eval.log || fail "eval failed"
# The relevant weights move by about 1 and the privacy noise has a standard deviation of 0.05, so
# the accuracy must be high.
python3 -c 'import json; e = json.load(open("eval.json")); assert e["metrics"]["accuracy"]["result"] > 0.9 and "share" not in e["summary"]' ||
    fail "it did not learn: $(cat eval.json)"

# The tagger covers byte inputs, several fields in each array, and several labels in a record.
ask submit tagger/job.json --set "data={\"kind\": \"private\", \"x\": \"x.npy\", \"y\": \"y.npy\", \"sets\": [$tags]}" \
    --set train.steps=2 --set 'train.rounds={"lr": 0.1, "combine": "median"}' --out tagged >said.txt 2>&1 ||
    fail "the tagger failed: $(cat said.txt)"
[ "$("$gradmill" data show tags2 --dir site2 --json | number_field steps)" = 2 ] || fail "site 2 missed a round"
grep -q 'Secure aggregation: no' tagged/README.md || fail "the model card claims secure aggregation"
"$gradmill" eval tagged "$tagger" 2>eval.log | grep -q -i 'token.accuracy' || fail "eval failed on the exported folder"

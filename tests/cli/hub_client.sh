#!/bin/sh
# Checks hub_server.py and `gradmill pull` against Hugging Face's own client. That client must be
# able to download from the mock server, each must read the cache that the other wrote, and both
# must find the same token. Usage: hub_client.sh GRADMILL
set -eu
python=$PWD/build-hub/bin/python
[ -x "$python" ] || { echo "huggingface_hub is not here: scripts/install-deps --lint"; exit 77; }
. tests/cli/hub_lib.sh
export HF_ENDPOINT="${HF_ENDPOINT%/}" HF_HUB_DISABLE_TELEMETRY=1 HF_HUB_DISABLE_PROGRESS_BARS=1

client() { # the program on standard input, with huggingface_hub as `hf`
    { echo 'import huggingface_hub as hf, huggingface_hub.constants, os, pathlib, sys'; cat; } | "$python" - ||
        fail "huggingface_hub disagrees"
}

for name in good/ours good/ours@v1 good/theirs good/theirs@v1 gated/tiny busy/tiny mirror/tiny terse/tiny; do
    model $name
done
echo tagged | tee hub/good/ours@v1/model.safetensors >hub/good/theirs@v1/model.safetensors

# huggingface_hub must accept the mock as the Hub, for files, revisions, and each kind of error.
client <<'END'
for repo, tag in [("good/theirs", None), ("good/theirs", "v1"), ("mirror/tiny", None), ("terse/tiny", None)]:
    snapshot = pathlib.Path(hf.snapshot_download(repo, revision=tag))
    for file in pathlib.Path("hub", f"{repo}@{tag}" if tag else repo).iterdir():
        assert (snapshot / file.name).read_bytes() == file.read_bytes(), file
assert os.path.getsize(hf.hf_hub_download("renamed/theirs", "config.json")) > 0
for error, repo, file, tag in [
    (hf.errors.GatedRepoError, "gated/tiny", "config.json", None),
    (hf.errors.RepositoryNotFoundError, "good/none", "config.json", None),
    (hf.errors.RevisionNotFoundError, "good/theirs", "config.json", "v9"),
    (hf.errors.EntryNotFoundError, "good/theirs", "none.json", None),
]:
    try:
        hf.hf_hub_download(repo, file, revision=tag)
    except error:
        continue
    sys.exit(f"no {error}")
response = hf.get_session().head(os.environ["HF_ENDPOINT"] + "/spent/tiny/resolve/main/config.json")
limit = hf.utils.parse_ratelimit_headers(response.headers)
assert (response.status_code, limit.remaining, limit.reset_in_seconds) == (429, 0, 3600)
END
[ "$(gets '^hub GET /api/resolve-cache/')" -gt 0 ] || fail "the client was never redirected"

# Gradmill does not download again what huggingface_hub has cached, and finds it without the
# network.
: >hub/log
for name in good/theirs good/theirs@v1; do
    expect 0 theirs pull $name --json
    cmp "$(json folder said.txt)/model.safetensors" hub/$name/model.safetensors
    echo "{\"version\": 1, \"name\": \"a\", \"model\": {\"base\": \"$name\"}, \"data\": {\"kind\": \"bytes\", \"path\": \"weights\"}}" >job.json
    snapshot=$(json folder said.txt)
    expect 3 "$snapshot/config.json" train job.json --out out # which is no real model's
done
[ "$(gets ' GET ')" = 0 ] || fail "what the client had fetched was fetched again"

# huggingface_hub finds what Gradmill downloaded, offline and online, and reports no fault in the
# cache.
expect 0 ours pull good/ours
expect 0 ours pull good/ours --revision v1
: >hub/log
client <<'END'
for tag, source in [(None, "good/ours"), ("v1", "good/ours@v1")]:
    snapshot = pathlib.Path(hf.snapshot_download("good/ours", revision=tag, local_files_only=True))
    for name in ["config.json", "model.safetensors"]:
        assert (snapshot / name).read_bytes() == pathlib.Path("hub", source, name).read_bytes()
        (snapshot / name).unlink()  # so that the blob has to be found by its name
        assert pathlib.Path(hf.hf_hub_download("good/ours", name, revision=tag)) == snapshot / name
cache = hf.scan_cache_dir()
assert not cache.warnings, cache.warnings
assert [set(repo.refs) for repo in cache.repos if repo.repo_id == "good/ours"] == [{"main", "v1"}]
END
[ "$(gets ' GET /\(good\|api/resolve\)')" = 0 ] || fail "the client fetched again what we had fetched"

# Checks that Gradmill finds the access token wherever huggingface_hub would store it.
token_check() {
    client <<'END'
path = pathlib.Path(hf.constants.HF_TOKEN_PATH)
path.parent.mkdir(parents=True, exist_ok=True)
path.write_text("secret\n")
assert hf.get_token() == "secret"
hf.hf_hub_download("gated/tiny", "config.json")
END
    expect 0 gated--tiny pull gated/tiny
}
token_check
rm home/token
with "HF_TOKEN_PATH=$folder/elsewhere/key" token_check
(unset HF_HOME XDG_CACHE_HOME && with "HOME=$folder/user" token_check)
(unset HF_HOME && export HOME="$folder/nobody" && with "XDG_CACHE_HOME=$folder/xdg" token_check)

# These retries wait for real seconds. The first three servers refuse until a fixed time, so a
# client that retries too early is refused twice.
: >hub/log
processes=
for org in limited later dated hiccup drops; do
    model $org/tiny
    "$gradmill" pull $org/tiny >$org.txt 2>&1 &
    processes="$processes $!"
done
for process in $processes; do wait "$process" || fail "one gave up: $(cat ./*.txt)"; done
for org in limited later dated; do
    [ "$(gets "^refused 429 $org")" = 1 ] || fail "$org: the wait that was asked for was not kept"
done
grep -q 'HTTP 502: trying again in 1 s' hiccup.txt || fail "the wait was not told: $(cat hiccup.txt)"
grep -q 'the connection failed: trying again' drops.txt || fail "the wait was not told: $(cat drops.txt)"

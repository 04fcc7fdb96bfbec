# A market of real processes, on the loopback unless $inside says where, for the tests beside this file:
#
#   . "$(dirname "$0")/market.sh"
#   market_open "$1"                      the gradmill binary
#   job_write job 12 4 0.5                name, steps, shards, replay
#   broker_start; worker_start house; worker_start a
#   job_submit job; job_wait; market_fetch
#
# Everything lies in $dir, which goes with the last process when the script ends well and stays,
# named, when it does not. No test waits for a time: all wait for what they expect, with a deadline
# for the whole story, so that one that stands still says where before it is ended from outside.
set -u
export GRADMILL_PRIORITY=normal # workers need not wait for the tests beside them
# A story that is run by hand must not keep its machine awake either.
export DBUS_SYSTEM_BUS_ADDRESS="${DBUS_SYSTEM_BUS_ADDRESS:-unix:path=/nonexistent}"

mounted= # a file system that goes with the test
hosts=   # network namespaces, likewise
inside=  # what runs gradmill in one of them: "ip netns exec HOST"
patience_s=${GM_E2E_PATIENCE_S:-570}

say() { printf '%s\n' "$*" >&2; }

fail() {
    say "FAILED: $*"
    for file in "$dir"/*.pid; do
        [ -f "$file" ] && ! kill -0 "$(cat "$file")" 2>/dev/null && say "${file##*/}: has ended"
    done
    exit 1
}

# trials ALL FEW LEAST: prints the one that GM_TRIALS asks for, as tests/gm_trials.h does.
trials() {
    case ${GM_TRIALS:-} in
        least) echo "$3" ;;
        few) echo "$2" ;;
        *) echo "$1" ;;
    esac
}

# ---- processes ----

# Starts `gradmill ARGS` as NAME; its output is in $dir/NAME.log.
start() {
    name=$1
    shift
    : >>"$dir/$name.log"
    $inside "$gradmill" "$@" >>"$dir/$name.log" 2>&1 &
    echo $! >"$dir/$name.pid"
}

pid_of() { cat "$dir/$1.pid"; }

runs() { kill -0 "$(pid_of "$1")" 2>/dev/null; }

# signal_taken NAME SIGNAL: sends it, and waits until the process has taken it. Two signals of a kind that
# are pending at once are one.
signal_taken() {
    kill "-$2" "$(pid_of "$1")"
    until_true none_pending "$1"
}

none_pending() { ! grep -q '^ShdPnd:.*[1-9a-f]' "/proc/$(pid_of "$1")/status" 2>/dev/null; }

# Ends NAME by a signal and waits for it; the exit code is $code.
finish() {
    kill "-$1" "$(pid_of "$2")" 2>/dev/null
    code=0
    wait "$(pid_of "$2")" 2>/dev/null || code=$?
    rm -f "$dir/$2.pid"
}

market_close() {
    result=$?
    trap - EXIT
    for file in "$dir"/*.pid; do
        [ -f "$file" ] && kill -KILL "$(cat "$file")" 2>/dev/null
    done
    wait
    [ ! -f "$dir/broker.key.pub" ] || rm -f "$(consent_folder)/$(key_hex broker)" 2>/dev/null
    [ -z "$mounted" ] || umount -l "$mounted"
    for host in $hosts; do
        ip netns delete "$host"
    done
    # What a sanitizer found in a process that ended unseen.
    if grep -E 'ERROR: [A-Za-z]*Sanitizer|WARNING: ThreadSanitizer|runtime error: ' \
        "$dir"/*.log "$dir"/*/*.log 2>/dev/null >&2; then
        result=1
    fi
    if [ "$result" -ne 0 ] && [ "$result" -ne 77 ]; then
        for file in "$dir"/*.log; do
            [ -f "$file" ] && say "---- $file" && tail -n 20 "$file" >&2
        done
        say "its files are kept in $dir"
    else
        rm -rf "$dir"
    fi
    exit "$result"
}

# Sets $now_s. It starts no process, since every poll asks.
clock_read() { IFS=. read -r now_s _ </proc/uptime; }

deadline_start() { clock_read && deadline_s=$((now_s + patience_s)); }

late() { clock_read && [ "$now_s" -ge "$deadline_s" ]; }

# until_true CONDITION...: tries the command until it succeeds. Asking a broker takes a process and a handshake, so a
# long wait asks less often.
until_true() {
    polls=0
    until "$@"; do
        ! late || fail "waited in vain for: $*"
        if [ $((polls += 1)) -le 20 ]; then sleep 0.05; else sleep 0.2; fi
    done
}

# ---- the market ----

market_open() {
    gradmill=$1
    dir=$(mktemp -d "${TMPDIR:-/tmp}/gradmill-e2e-XXXXXX")
    trap market_close EXIT
    trap 'exit 1' INT TERM HUP
    deadline_start
    port_draw
    key_make broker
    key_make house
    key_make requester
}

key_make() { "$gradmill" key new "$dir/$1.key" >/dev/null || fail "no key for $1"; }

key_hex() { sed -n '/^[0-9a-f]\{64\}/p' "$dir/$1.key.pub" | head -n 1; }

# A free port. Not one of those that the system gives to outgoing connections: one
# of these could take a broker's port while it is dead. Tests that start together have neighbouring
# process ids, and many use the next few ports too, so the draws lie 14 apart.
port_draw() {
    port=$((10000 + $$ * 7 % 10000 * 2))
    while port_taken "$port"; do
        port=$((port + 14))
    done
    address=tcp://127.0.0.1:$port
}

port_taken() { grep -q "^ *[0-9]*: [0-9A-F]*:$(printf %04X "$1") " /proc/net/tcp; }

# The first free port from this one on, for a test's other servers.
port_from() {
    while port_taken "$1"; do set -- $(($1 + 1)); done
    echo "$1"
}

# A busy machine makes shards look slow, and a broker would then choose segments. A story that wants them says so.
segments=never

# mode_choose [segments]: for a story that is told both in shards and in segments, which GPUs use. Segments run many
# times as many steps in a second, so the story multiplies its job's steps by $pace.
pace=1 broker_options= house_options=
mode_choose() {
    [ "${1:-}" != segments ] || segments=always pace=12 broker_options="--segment-time 200ms" house_options=--no-segments
}

# mode_stretch STEP STEPS: a story in segments needs its job to go on after STEP. On a machine that is fast enough to
# get there too early, the story is told again with $stretch times the steps.
stretch=${GM_E2E_STRETCH:-1}
mode_stretch() {
    [ $segments = always ] && [ "$1" -ge "$2" ] && [ "$stretch" -lt 27 ] || return 0
    say "the job was too short for this machine"
    GM_E2E_STRETCH=$((3 * stretch)) sh "$0" "$gradmill" segments
    exit
}

# mode_check STEP WORKER...: a story in segments has struck at STEP, before the job's end, and the workers ran segments.
mode_check() {
    [ $segments = always ] || return 0
    [ "$1" -lt "$(job_number step)" ] || fail "the job was over before anything happened to it"
    shift
    for runner in "$@"; do
        ! grep -q ': ran [0-9]* step' "$dir/$runner.log" || return 0
    done
    fail "no segment has run"
}

# The requester has agreed that any worker may read its data, as after `submit --workers any`.
consent_folder() { echo "${XDG_CONFIG_HOME:-$HOME/.config}/gradmill/workers-any"; }
consent_give() { mkdir -p "$(consent_folder)" && : >"$(consent_folder)/$(key_hex broker)"; }

# The broker is open, until a story gives --closed; later starts then leave the choice to the store.
broker_access=--open
broker_start() {
    case " $* " in *" --closed "*) broker_access= ;; esac
    [ -z "$broker_access" ] || consent_give
    : >"$dir/broker.log"
    start broker broker --listen "$address" --dir "$dir/broker" --key "$dir/broker.key" --segments "$segments" \
        --house "$dir/house.key.pub" --heartbeat 400ms --json $broker_access $broker_options "$@"
    until_true broker_ready
}

broker_ready() {
    grep -q '"event":"ready"' "$dir/broker.log" && return 0
    runs broker || fail "the broker did not start"
    return 1
}

# page_get NAME CURL-ARGUMENT...: asks the page of the broker or a worker, with its token.
page_get() {
    page_token=$(cat "$dir/$1/page.token")
    shift
    curl -s -H "Authorization: Bearer $page_token" "$@"
}

# worker_start NAME [OPTIONS]: with a key and a folder of that name.
worker_start() {
    worker=$1
    shift
    [ -f "$dir/$worker.key" ] || key_make "$worker"
    excess_count "$worker"
    echo "$excess" >"$dir/$worker.excess"
    case " $* " in
        *" --device cuda"*) ;;
        *) set -- --threads 1 "$@" ;;
    esac
    [ "$worker" != house ] || set -- $house_options "$@"
    start "$worker" worker --broker "$address" --broker-key "$dir/broker.key.pub" \
        --key "$dir/$worker.key" --dir "$dir/$worker" "$@"
}

worker_ready() { # NAME, of one that was started with --json
    grep -q '"event":"ready"' "$dir/$1.log" && return 0
    runs "$1" || fail "$1 did not start"
    return 1
}

# The broker counts none of this worker's devices as connected, and so no longer draws its key.
is_away() { # WORKER
    operate status --json >"$dir/workers.json" &&
        ! grep "\"worker\":\"$(key_hex "$1")\"" "$dir/workers.json" | grep -q '"devices":[1-9]'
}

# worker_leave NAME...: ends the workers, and waits until the broker has noticed.
worker_leave() {
    for leaver in "$@"; do finish TERM "$leaver"; done
    for leaver in "$@"; do until_true is_away "$leaver"; done
}

# workers_tell pause|resume NAME...: keeps a job from ending while a story does something slow.
workers_tell() {
    order=$1
    shift
    for told_worker in "$@"; do
        until_true "$gradmill" "$order" --dir "$dir/$told_worker" >/dev/null
    done
}

# tokens_count WORKER KIND: how many tokens of a kind it has kept: $kept. Each names its kind.
tokens_count() {
    kept=$(cat "$dir/$1"/receipts/*.cborseq 2>/dev/null | LC_ALL=C grep -ao "urn:gradmill:$2:1" | wc -l)
}

# How many more leases than results a worker has: $excess. A lease is held while this is more than it
# was when the worker started: what a killed one left behind stays.
excess_count() {
    tokens_count "$1" attestation
    excess=-$kept
    tokens_count "$1" lease
    excess=$((excess + kept))
}

# tokens_unpack WORKER: each of its tokens as a file of its own, in $dir/WORKER.tokens.
tokens_unpack() {
    rm -rf "$dir/$1.tokens"
    "$gradmill" verify "$dir/$1/receipts" --unpack "$dir/$1.tokens" >"$dir/unpacked.txt"
}

holds_lease() { # WORKER [COUNT]: or as many at once
    excess_count "$1"
    read -r excess_before <"$dir/$1.excess"
    [ $((excess - excess_before)) -ge "${2:-1}" ]
}

# stop_at_work WORKER [COUNT]: stops it at a moment when it holds so many leases. It is looked at many
# times for each time that the broker is asked, which takes longer than a lease.
stop_at_work() {
    looks=0
    while :; do
        kill -STOP "$(pid_of "$1")"
        holds_lease "$@" && return 0
        kill -CONT "$(pid_of "$1")"
        looks=$((looks + 1))
        [ $((looks % 50)) -ne 0 ] || ! job_over || fail "$1 was never seen with ${2:-1} leases"
        sleep 0.02
    done
}

# A story in which one stranger runs job files of its own sets this, and so opts out of twins as job_write does.
spot_checks=

ask() { # VERB [ARGUMENTS]: as the requester
    verb=$1
    shift
    [ "$verb" != submit ] || [ -z "$broker_access" ] || consent_give
    if [ "$verb" = submit ] && [ -n "$spot_checks" ] && [ -f "$1" ] && ! { echo "$*" && cat "$1"; } | grep -q 'replicate\|--second'; then
        set -- "$@" --set verify.replicate=0.01
    fi
    $inside "$gradmill" "$verb" "$@" --broker "$address" --broker-key "$dir/broker.key.pub" \
        --key "$dir/requester.key"
}

operate() { # VERB [ARGUMENTS]: as the operator
    verb=$1
    shift
    "$gradmill" "$verb" "$@" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/broker.key"
}

# account_of KEY FIELD, by the operator's view; "" is the operator's own.
account_of() {
    operate account ${1:+"$dir/$1.key.pub"} --json | sed -n '1p' | text_field "$2"
}

add() { awk 'BEGIN { for (i = 1; i < ARGC; i++) sum += ARGV[i]; printf "%.9f\n", sum }' "$@"; }

# ---- who sits at the machine ----

# terminals_own "$0" "$@": begins the script anew on terminals where nobody else's keys count.
terminals_own() {
    if [ "${3:-}" != inside ]; then
        command -v python3 >/dev/null && unshare --mount true 2>/dev/null || exit 77
        exec unshare --mount sh "$1" "$2" inside
    fi
    mount -t devpts -o newinstance,ptmxmode=0666 devpts /dev/pts && mount --bind /dev/pts/ptmx /dev/ptmx &&
        mount -t tmpfs tmpfs /dev/shm || exit 77
}

# Types a key for every line that is written to descriptor 9.
typist_start() {
    mkfifo "$dir/keys"
    python3 "${0%/*}/typist.py" <"$dir/keys" >"$dir/typist.txt" &
    echo $! >"$dir/typist.pid"
    exec 9>"$dir/keys"
}

# ---- jobs ----

# Most stories are about what one stranger does to a job, and so opt out of twins. With GM_E2E_TWINS, they are told
# with the default.
replicas=', "replicate": 0.01'
[ -z "${GM_E2E_TWINS:-}" ] || replicas=

# job_write NAME STEPS SHARDS REPLAY [BATCH]: a GPT of a few thousand weights over made-up text.
job_write() {
    [ -f "$dir/text.txt" ] || text_make >"$dir/text.txt"
    cat >"$dir/config.json" <<END
{ "model_type": "gpt2", "vocab_size": 256, "n_positions": 16, "n_embd": 16, "n_layer": 1,
  "n_head": 2, "activation_function": "gelu_new", "layer_norm_epsilon": 1e-5,
  "resid_pdrop": 0, "embd_pdrop": 0, "attn_pdrop": 0 }
END
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "config": "config.json", "init_seed": 7 },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0.1 },
  "train": { "steps": $2, "batch": ${5:-8}, "seq": 16, "shards": $3, "seed": 3, "clip_norm": 1.0,
             "dropout": 0, "optimizer": { "name": "adamw", "lr": 1e-2 },
             "schedule": { "name": "constant" } },
  "verify": { "replay": $4$replicas }, "profile": "exact-f32/1" }
END
}

# base_make FOLDER-OF-THIS-FILE: a small model that was published with a tokenizer, in $dir/base.
base_make() {
    mkdir "$dir/base"
    cp "$1/../foundations/text/gpt2.json" "$dir/base/tokenizer.json"
    job_write first 60 1 0
    sed 's/"vocab_size": 256/"vocab_size": 379/; s/"n_positions": 16/"n_positions": 24/' "$dir/config.json" \
        >"$dir/base/config.json"
    sed -i 's,"config.json","base/config.json",' "$dir/first.json"
    "$gradmill" train "$dir/first.json" --out "$dir/made" --threads 1 --json >/dev/null || fail "no model to begin with"
    mv "$dir/made/model.safetensors" "$dir/base/"
}

text_make() {
    awk 'BEGIN { for (i = 1; i <= 900; i++)
        print "line", i, "of", i * i % 97, "says that", i % 7, "and", i % 11, "differ" }'
}

# What the job gives alone: $alone, and $loss_alone of the first step.
train_alone() {
    "$gradmill" train "$dir/$1.json" --out "$dir/alone-$1" --threads 1 --json >"$dir/alone.json" ||
        fail "training alone ended with $?"
    alone=$(text_field params <"$dir/alone.json")
    [ -n "$alone" ] || fail "training alone named no params"
}

job_submit() {
    job=$(ask submit "$dir/$1.json" --json | text_field job)
    [ -n "$job" ] || fail "no job was submitted"
}

text_field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" | tail -n 1; }
number_field() { sed -n "s/.*\"$1\":\([0-9]*\).*/\1/p" | tail -n 1; }

# job_text FIELD, job_number FIELD: of `gradmill status`; nothing while the broker is away.
job_text() { ask status "$job" --json 2>/dev/null | text_field "$1"; }
job_number() { ask status "$job" --json 2>/dev/null | number_field "$1"; }

job_over() {
    state=$(job_text state)
    [ -n "$state" ] && [ "$state" != running ]
}

job_at() { # STEP: it has got that far
    at=$(job_number step)
    [ -n "$at" ] && [ "$at" -ge "$1" ]
}

# One connection waits for the end. It gives up on a job that is paused or a broker that is away, so polls follow.
job_wait() {
    late || (
        inside="timeout $((deadline_s - now_s)) $inside"
        ask status "$job" --wait --json >/dev/null 2>>"$dir/waiter.log"
    ) & # a command in the foreground would hold up the traps
    echo $! >"$dir/waiter.pid"
    wait $! || [ $? -lt 128 ] || fail "status --wait has crashed"
    rm "$dir/waiter.pid"
    until_true job_over
    [ "$state" = done ] || fail "the job is $state: $(job_text text)"
}

# job_until NAME CONDITION...: runs the job to its end, again and again until the condition holds. Which worker gets
# a task is a race, so a story that needs one of them to take part cannot count on a single run. Every run must give
# the params of train_alone.
job_until() {
    job_name=$1
    shift
    while :; do
        job_submit "$job_name"
        job_wait
        rm -rf "$dir/fetched"
        same_params "$job_name"
        ! "$@" || return 0
        ! late || fail "$job_name was repeated in vain for: $*"
    done
}

has_tokens() { # WORKER KIND [COUNT]
    tokens_count "$1" "$2"
    [ "$kept" -ge "${3:-1}" ]
}

# The params of the market: $params.
market_fetch() {
    params=$(ask fetch "$job" --out "$dir/fetched" --overwrite --json | text_field params)
    [ -n "$params" ] || fail "no weights were fetched"
}

same_params() { # WHAT
    market_fetch
    [ "$params" = "$alone" ] || fail "$1: params $params, alone $alone"
    say "ok: $1: the params of the job alone"
}

# same_losses NAME: the fetched log is that of the job alone, without what a broker does not record.
same_losses() { sed 's/,"grad_norm":[^}]*//' "$dir/alone-$1/log.jsonl" | cmp - "$dir/fetched/log.jsonl"; }

# diloco_write NAME STEPS REPLICAS INNER_STEPS [BATCH]: the job of job_write with DiLoCo, and no replays.
diloco_write() {
    job_write "$1" "$2" "$3" 0 "${5:-8}"
    sed -i "s/\"seed\": 3,/& \"diloco\": { \"replicas\": $3, \"inner_steps\": $4 },/" "$dir/$1.json"
}

job_says() { job_text text | grep -q -e "$1"; }

# has_label TEXT: the operator's list has it. The labels of workers that share a key are joined by commas.
has_label() { operate status --json | grep -qE "\"label\":\"([^\"]*, )?$1[\",]"; }

# Returns once the liar waits for a task. The trusted worker may finish a short job before another worker has started.
liar_start() { # NAME LIE
    worker_start "$1" --lie "$2"
    until_true grep -q 'no task' "$dir/$1.log"
}

# liar_convict LIE WHAT SUBMIT...: a liar is banned with a fraud proof that holds, and the job has the weights of train.
# On a busy machine two replays may convict it before it has answered its audit. That leaves no proof, so another tries.
# $after_ban may name a function that runs once the liar is banned.
liar_convict() {
    lie=$1 story=$2
    shift 2
    for liar in liar1 liar2 liar3 liar4 liar5; do
        liar_start $liar "$lie"
        "$@"
        until_true grep -q "key $(key_hex $liar) is banned" "$dir/broker.log"
        "${after_ban:-true}"
        job_wait
        rm -rf "$dir/fetched"
        same_params "$story"
        finish TERM $liar
        ! ls "$dir"/broker/fraud/*.fraud >/dev/null 2>&1 || break
    done
    for proof in "$dir"/broker/fraud/*.fraud; do
        "$gradmill" verify "$proof" >/dev/null || fail "there is no fraud proof that holds"
    done
}

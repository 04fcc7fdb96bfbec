"""Compares the Jinja interpreter with transformers, on TRL's chat templates and on random ones.

Both must give the same text and generation blocks, or both must fail. Only a random template may be
refused as unsupported.
"""

import argparse
import collections
import datetime
import importlib.util
import json
import pathlib
import random
import struct
import subprocess
import sys
import warnings

from transformers.utils import chat_template_utils as reference

WORDS = ["Hello", " ", "\n", "\n\n", "\t", "it's", '"so"', "<b>&", "\\", "Größe", "日本語", "😀",
         "\u00a0", "\u2028", "\x1c", "Привет", "<think>", "</think>", "/no_think", "{{ x }}", "42",
         "<tool_response>", "</tool_response>", "a,b", "%s", "\u200d", "\r\n"]


class FixedDate(datetime.datetime):
    @classmethod
    def now(cls, tz=None):
        return cls(2024, 7, 26)


def text(r):
    return "".join(r.choices(WORDS, k=r.randrange(7)))


def data(r, depth=2):
    kind = r.randrange(8 if depth else 6)
    if kind == 6:
        return [data(r, depth - 1) for _ in range(r.randrange(3))]
    if kind == 7:
        return {k: data(r, depth - 1) for k in r.sample(["b", "A", "größe", "id"], r.randrange(4))}
    return [text(r), text(r), r.randrange(-5, 99), r.choice([0.1, 2.0, 1e-7, 1e22]), None, True][kind]


def schema(r, depth=2):
    kind = r.choice(["string", "integer", "boolean", "number", ["string", "null"]]
                    + ["array", "object"] * depth)
    result = {"type": kind}
    for key, value in [("description", text(r)), ("enum", ["a", "ü"]), ("default", data(r, 0)),
                       ("nullable", True)]:
        if r.random() < (0.8 if key == "description" else 0.2):
            result[key] = value
    if kind == "array":
        result["items"] = schema(r, depth - 1)
    if kind == "object":
        result.update(properties(r, depth - 1))
    return result


def properties(r, depth):
    names = r.sample(["city", "Unit", "größe", "items", "type"], r.randrange(4))
    return {"type": "object", "properties": {n: schema(r, depth) for n in names},
            "required": names[:1]}


def conversation(r):
    parts = r.random() < 0.25

    def turn(role, **more):
        content = [{"type": "text", "text": text(r)}] if parts else text(r)
        if role == "assistant" and r.random() < 0.4:
            more["reasoning_content"] = more["thinking"] = text(r)
        return {"role": role, "content": content, **more}

    tools = r.random() < 0.5
    messages = [turn("system")] if r.random() < 0.5 else []
    for i in range(r.randrange(1, 4)):
        messages.append(turn("user"))
        if tools and r.random() < 0.6:
            ids = [f"call{i}000{n}" for n in range(r.choice([1, 1, 2]))]
            calls = [{"id": id, "type": "function", "function": {
                "name": "look", "arguments": {"x": data(r), "Wo": data(r)}}} for id in ids]
            if r.random() < 0.2:
                calls[0]["function"]["arguments"] = json.dumps({"x": data(r)})
            messages.append(turn("assistant", tool_calls=calls))
            messages += [turn("tool", name="look", tool_call_id=id) for id in ids]
        messages.append(turn("assistant"))
    prompt = r.random() < 0.3
    variables = {"messages": messages[:-1] if prompt else messages, "tools": None,
                 "documents": None, "add_generation_prompt": prompt, "bos_token": "<s>",
                 "eos_token": "</s>"}
    if tools:
        variables["tools"] = [{"type": "function", "function": {
            "name": name, "description": text(r), "parameters": properties(r, 2)}}
            for name in ["look", "find"][: r.randrange(1, 3)]]
    if r.random() < 0.3:
        variables["enable_thinking"] = r.random() < 0.5
    return variables


# A grammar: S is a string, N a number, L a sequence, D a dict, E anything, V a variable, B a body.
GRAMMAR = {
    "S": """s; t; 'a'; ''; ' a b  c '; 'é\\n\\x41\\u00df\\q'; "l'A-b" 'c'; ','; '12'; ' -1.5e1'; '<';
        $S + $S; $E ~ $E; ($S * $N); $S[$N]; $S[$N:]; $S[:$N]; $S[$N:$N:$N]; $S[::-1]; $E|string;
        $S|safe; $E|e; $E|trim; $S|trim($S); $E|upper; $E|lower; $S|title; $S|capitalize;
        $S.title(); $S.strip($S); $S.lstrip(); $S.rstrip($S); $S.replace($S, $S); $S|reverse;
        $E|replace($S, $E, $N); $L|join($S); $S.join($L); $E|tojson; $E|tojson(indent=$N);
        $E|tojson(true, sort_keys=true); $E|tojson(separators=(',', ':')); $S|indent;
        $S|indent($N, $E, blank=$E); ('%s:%d%%' % ($E, $N)); ('%r' % $E); '%s'|format($E);
        '{}{{{k}'.format($E, k=$E); $S.removeprefix($S); $S.removesuffix($S);
        strftime_now('%d %b %Y %B %-d %A %a %j %I%p %c %x %F %T %%')""",
    "N": """0; 1; 2; 3; -1; -2; 7; 0.5; 1e16; 2.675; true; n; x; ($N + $N); $N - $N; $N * $N;
        $N / $N; $N // $N; $N % $N; (2 ** $N); -$N; +$N; $N|abs; $N|round(2); $N|round; $E|int;
        $S|float; $S|int(5); $E|length; $S|length; $S.find($S); $S.rfind($S, $N); $L|sum;
        $S.count($S, $N, $N); $S.index($S); $L.index($E); $L.count($E)""",
    "L": """l; rows; []; [3, 1, 2]; ['b', 'A', 'a']; [$E, $E]; ($E,); ($S, $S); range($N);
        range($N, $N, $N); ($L + $L); $L[$N:$N]; $L[::$N]; $S.split(); $S.split($S); $S|list;
        $S.split(none, $N); $S.rsplit($S, $N); $S.rsplit(maxsplit=$N); $S.splitlines();
        $S.partition($S); $S.rpartition($S); $D.items()|list; $D.keys(); $D.values()|list;
        $D|items|list; $D|dictsort; $D|dictsort(true, 'value', true); $L|list; $L|sort;
        $L|sort(true); rows|sort(attribute='a'); $L|unique|list; $L|reverse|list; $L|select;
        $L|map('string')|list; $L|map(attribute='a', default=$E)|list; $L|map(attribute='0')|list;
        $L|reject('in', $L)|list; rows|selectattr('a', '>', $N)|list; $L|rejectattr('b')|list""",
    "D": "d; {}; {$S: $E, 'a': $E}; {$N: $E, none: 1}; dict(a=$E); dict($D, b=$E); rows[0]"
         "; dict(b=1, **$D)",
    "E": """$S; $S; $S; $N; $N; $L; $L; $D; none; false; u; $V; ($E); $D.a; ($E).b; $D[$E]; $E[$E];
        ($L).0; $D.get($S); $D.get($E, $E); $L[$N]; $L|first; $E|last; $L|max; $L|min; $E|d($E);
        $E|default($E, true); $E == $E; $E != $E; $N < $N <= $N; $S > $S; $L >= $L; $E in $E;
        $S not in $L; ($E and $E); ($E or $E); (not $E); ($E if $E); ($E if $E else $E);
        ($E is $T); ($E is not $T); $S.startswith($S); $S.endswith(($S, $S), $N); $S.isdigit();
        $S.isalpha(); $S.isspace(); ($D['items'] is defined); ($D.pop is defined)""",
    "T": """defined; undefined; none; boolean; integer; float; number; string; mapping; sequence;
        iterable; callable; true; false; odd; even; divisibleby 2; sameas false; in $L; eq($E)""",
    "V": "a; b; n",
    "W": "$V; $V; $V ~ $V; ns.v; $N; $S; [$V]",
    "B": """$B$B; $B$B; $B$B$B; $X; $X$($ $W $)$; $($ $V $)$; $<set $V = $W$>; $<set a, b = $W, $W$>;
        $<set ns.v = ns.v ~ $W$>; $<if $W$>$B$<endif$>; $<if u$>$B$<elif $W$>$B$<else$>$B$<endif$>;
        $<for $V in [1, 0, 2]$>$B$J$B$<endfor$>; $<for $V in $L$>$J$B$<else$>$B$<endfor$>;
        $<for a, b in d.items() if ns.v|length < 3$>$B$J$<endfor$>; $<set $V$>$B$<endset$>;
        $<set $V | upper$>$B$<endset$>; $<filter trim$>$B$<endfilter$>; $X{# c #}$X; $X{#- c -#}$X;
        $<macro m(a, b=$W)$>$B$<endmacro$>$B{{ m($W) }}{{ m(b=$W) }}; $<raw$> {{$X$<endraw$>""",
    "J": """$<if $W$>$<break$>$<endif$>; $<if loop.first$>$<continue$>$<endif$>; {{ loop.last }};
        {{ loop.index }}{{ loop.previtem }}; {{ loop.revindex }}{{ loop.nextitem }};
        {{ loop.cycle(1, 2) }}{{ loop.length }}{{ loop.revindex0 }}""",
}
RULES = {key: [a.strip() for a in rule.split(";")] for key, rule in GRAMMAR.items()}
RULES.update({"X": ["x", " ", "\n", "\n  ", " y\t", "\r\n", "\n\u00a0", ""],
              "<": ["{% ", "{% ", "{%- ", "{%+ "], ">": [" %}", " %}", " -%}", " +%}"],
              "(": ["{{", "{{-"], ")": ["}}", "-}}"], " ": [" "], ";": [""], "": [""]})


def expand(r, form, depth):
    first, *rest = form.replace("$)$", "$)").split("$")
    for piece in rest:
        choices = RULES[piece[:1]]
        if depth <= 0 and piece[:1] in "SNLDEB":
            choices = [c for c in choices if len(c) < 3 or "$" not in c]
        first += expand(r, r.choice(choices), depth - 1) + piece[1:]
    return first


def random_case(r):
    real = struct.unpack("d", struct.pack("Q", r.randrange(0x7FF << 52) & r.choice([-1, -1 << 52])))
    variables = {"s": text(r), "t": r.choice(WORDS), "n": r.randrange(-3, 6),
                 "x": r.choice([real[0], round(r.uniform(-9, 9), 3)]),
                 "l": [data(r) for _ in range(3)], "d": {"b": data(r), "a": data(r)},
                 "rows": [{"a": r.randrange(3), "b": data(r)} for _ in range(3)]}
    if r.random() < 0.3:
        return expand(r, "{% set ns = namespace(v='') %}$B$B$B", r.randrange(2, 5)), variables
    return expand(r, "{{ $E }}", r.randrange(2, 5)), variables


def expected(source, variables):
    try:
        template = reference._compile_jinja_template(source)
        blocks, spans = [], []
        with template.environment.activate_tracker(blocks, spans):
            for block in template.generate(**variables):
                blocks.append(block)  # noqa: PERF402 (the tracker reads the list as it grows)
        whole = "".join(blocks)
    except Exception as error:  # noqa: BLE001 (a template can raise nearly anything)
        return "failed", error, None
    return "OK", whole, [len(whole[:at].encode()) for span in spans for at in span]


def verdict(program, source, variables):
    print(json.dumps([source, variables]), file=program.stdin, flush=True)
    status, said, spans = json.loads(program.stdout.readline())
    wanted = expected(source, variables)
    if (status, said, spans) == wanted:
        return "same", ""
    if status != "OK" and wanted[0] != "OK":
        return "both fail", ""
    # Jinja raises for a slice of the wrong types too, unless it can fold it into a constant.
    refused = status in ("UNSUPPORTED", "LIMIT") or (status != "OK" and "cannot slice" in said)
    return "refused" if refused else "different", (
        f"{variables}\n  ours:   {status} {said!r} {spans}\n  theirs: {wanted}")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("program")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--conversations", type=int, default=12, help="for each template")
    parser.add_argument("--random", type=int, default=4000, help="number of random templates")
    parser.add_argument("--folder", type=pathlib.Path, help="of templates, in place of trl's")
    args = parser.parse_args()
    warnings.simplefilter("ignore")
    reference.datetime = FixedDate
    folder = args.folder or pathlib.Path(importlib.util.find_spec("trl").origin).parent
    r = random.Random(args.seed)
    counts = collections.Counter()
    cases = json.loads(pathlib.Path(__file__).with_name("jinja_cases.json").read_text("utf-8"))
    for source, wanted in cases["texts"]:
        assert expected(source, cases["variables"])[1] == wanted, source
    with subprocess.Popen([args.program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          encoding="utf-8") as program:
        for path in sorted(folder.rglob("*.jinja")):
            rendered = counts["chat", "same"]
            for _ in range(args.conversations):
                result, story = verdict(program, path.read_text("utf-8"), conversation(r))
                counts["chat", result] += 1
                if story:
                    print(path.name, story)
            if rendered == counts["chat", "same"]:
                print(path.name, "rendered none of its conversations")
        for _ in range(args.random):
            source, variables = random_case(r)
            result, story = verdict(program, source, variables)
            counts["random", result] += 1
            if result == "different":
                print(repr(source), story)
    print(sorted(counts.items()))
    faults = counts["chat", "refused"] + counts["chat", "different"] + counts["random", "different"]
    return 1 if faults or counts["random", "refused"] > args.random / 10 else 0


if __name__ == "__main__":
    sys.exit(main())

import io
import json
import pathlib
import sys
import tracemalloc

import gradmill
import numpy as np
import pandas as pd
import pytest
from gradmill import _data, _progress


def write(data, file):
    _data.write("data", data, file, _progress.Progress(False, None, None))


def written(data):
    file = io.BytesIO()
    write(data, file)
    return [json.loads(line, parse_constant=pytest.fail) for line in file.getvalue().splitlines()]


def test_values():
    row = {
        "text": "naïve 灯台 🌊\n\u2028",
        "ids": np.arange(4, dtype=np.uint16).reshape(2, 2),
        "nested": np.array([{"a": np.array([np.float32(0.5), np.nan])}]),
        "scalars": (np.int64(2**62 + 1), np.bool_(True), np.str_("s"), np.longdouble(2)),
        "missing": [None, float("nan"), np.float32("inf"), pd.NA, pd.NaT, np.datetime64("NaT")],
    }
    assert written(iter([row, "plain"])) == [
        {
            "text": row["text"],
            "ids": [[0, 1], [2, 3]],
            "nested": [{"a": [0.5, None]}],
            "scalars": [2**62 + 1, True, "s", 2],
            "missing": [None] * 6,
        },
        {"text": "plain"},
    ]


def test_frame():
    frame = pd.DataFrame({"my text": ["a", None], "n": [1, 2], "x": [0.5, None]}, index=[7, 3])
    frame["day"] = pd.to_datetime(["2020-01-02", None])
    assert written(frame) == [
        {"my text": "a", "n": 1, "x": 0.5, "day": "2020-01-02T00:00:00"},
        {"my text": None, "n": 2, "x": None, "day": None},
    ]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (["a", {"text": b"b"}], 'data, row 1: "text": a value of type bytes'),
        (["a", "b", ["c"]], "data, row 2: expected a dict or a string, not list"),
        (["\ud800"], "data, row 0: .*surrogates"),
        ([], "data has no rows"),
        (7, "expected a path, rows"),
        ({"text": ["a"]}, 'needs a split "train"'),
        (pd.DataFrame([[1, 2]], columns=["a", "a"]), "the same name"),
        (["a", "b", {"messages": 3}], "^data, row 2: "),
    ],
)
def test_bad_rows_are_named_and_leave_no_files(job, data, message):
    with pytest.raises(gradmill.InputError, match=message):
        gradmill.train(**{**job, "data": data}, out="out")
    assert not [path for path in pathlib.Path("out").rglob("*") if path.is_file()]


def test_rows_are_streamed():
    tracemalloc.start()
    with open("rows", "wb") as file:
        write((f"{n}" * 10_000 for n in range(500)), file)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < pathlib.Path("rows").stat().st_size / 20


def test_parquet(chats):
    pytest.importorskip("pyarrow")
    pd.DataFrame(chats[:5]).to_parquet("a.parquet")
    pd.DataFrame(chats[5:]).to_parquet("b.parquet")
    assert written("*.parquet") == chats
    assert written(pd.read_parquet("a.parquet")) == chats[:5]
    pathlib.Path("a.parquet").write_text("damaged")
    with pytest.raises(gradmill.InputError, match=r"a\.parquet: "):
        written("a.parquet")


def test_parquet_without_pyarrow(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyarrow.parquet", None)
    pathlib.Path("a.parquet").touch()
    with pytest.raises(gradmill.InputError, match="pip install pyarrow"):
        written("a.parquet")

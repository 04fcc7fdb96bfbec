"""Tests that a federated site's records equal what the buyer's own code makes of the same rows."""

import json
import os
import pathlib
import stat
import subprocess
import tempfile

import datasets
import gradmill
import numpy
import PIL.Image
import pytest
import torch
import torch.nn.functional as F
import transformers
from torch import nn

LENGTH = 9

# This is the public key of the first test vector in RFC 8032.
BUYER = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"


def classify(model, x, y):
    return F.cross_entropy(model(x), y)


def encoder(kind):
    sizes = {"hidden_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
    if kind == "distilbert":
        sizes = {"dim": 16, "n_layers": 1, "n_heads": 2, "hidden_dim": 16}
    config = transformers.AutoConfig.for_model(
        kind, vocab_size=30, max_position_embeddings=16, intermediate_size=16, num_labels=3, **sizes
    )
    return transformers.AutoModelForSequenceClassification.from_config(config)


def texts(lengths):
    def row(at, length):
        mask = [1] * length + [0] * (LENGTH - length)
        ids = (torch.randint(2, 30, [LENGTH]) * torch.tensor(mask)).tolist()
        return {"input_ids": ids, "attention_mask": mask, "label": at % 3, "who": f"p{at // 2}"}

    return [row(at, length) for at, length in enumerate(lengths)]


def pictures(count):
    pixels = torch.randint(256, [count, 6, 6, 3], dtype=torch.uint8).numpy()
    return [(PIL.Image.fromarray(each), at % 3) for at, each in enumerate(pixels)]


def image_job():
    def loss(model, image, label):
        return classify(model, (image[:, :, 1:5, 1:5] / 255 - 0.5) / 0.25, label)

    model = nn.Sequential(nn.Flatten(), nn.Dropout(0.1), nn.Linear(48, 3))
    return gradmill.export(model, pictures(4), loss=loss, out="job", federated=True).parent


def check_records(model, public, private, loss=None):
    """Checks that `write_records` stores the private rows exactly as an export of them does.

    They are exported as the validation set, which PyTorch derives with the buyer's code.
    """
    gradmill.export(model, public, loss=loss, validation=private, out="job", federated=True)
    out = gradmill.write_records("job/graph.json", private, people=range(len(private)), out="site")
    for array in "xy":
        theirs = pathlib.Path(f"job/validation_{array}.npy").read_bytes()
        assert (out / f"{array}.npy").read_bytes() == theirs
    policy = {"buyers": [BUYER], "epsilon": 1, "delta": 1e-5}
    pathlib.Path("policy.json").write_text(json.dumps(policy))
    words = ["data", "add", "rows", "site", "--policy", "policy.json", "--dir", "worker", "--json"]
    card = json.loads(subprocess.check_output([os.environ["GM_PROGRAM"], *words]))["card"]
    data = {"kind": "private", "sets": [card]}
    # This error comes only after the dataset card has been found to fit the graph.
    with pytest.raises(gradmill.InputError, match="submit it to their broker"):
        gradmill.train("job", out="result", steps=1, set={"data": data})


@pytest.mark.parametrize("kind", ["bert", "distilbert"])
def test_padded_texts(kind):
    check_records(encoder(kind), texts([3, LENGTH, 5]), texts(range(1, LENGTH + 1)))


def test_the_graph_computes_what_an_ordinary_export_would_store():
    def loss(model, x, y):
        return F.mse_loss(model((x[:, 1:] - 3) / 2).squeeze(1), y.float() / 10)

    def rows(count):
        return [(torch.randn(4), at) for at in range(count)]

    check_records(nn.Linear(3, 1), rows(5), rows(20), loss)


def test_images_and_labels_that_are_left_out():
    def loss(model, image, label):
        return F.cross_entropy(model(image / 255), label.view(-1), ignore_index=7)

    private = [(image, 7 if at == 2 else label) for at, (image, label) in enumerate(pictures(9))]
    check_records(nn.Sequential(nn.Flatten(), nn.Linear(108, 3)), pictures(4), private, loss)


@pytest.mark.parametrize(
    "derive",
    [
        lambda x: x.clamp(max=100).log1p(),
        lambda x: torch.where(x > 100, 0, x),  # This changes none of the example rows.
        lambda x: x.floor(),
        # This looks like an inverted padding mask, but the column is not a mask.
        lambda x: (x < 0.5).float(),
    ],
)
def test_the_buyer_hears_what_a_site_could_not_compute(derive):
    rows = [(torch.tensor([at + 1.0, 2, 3]), at % 2) for at in range(5)]

    def loss(model, x, y):
        return classify(model, derive(x), y)

    with pytest.raises(gradmill.InputError, match=r"columns \[0\], and a site runs none|at a site"):
        gradmill.export(nn.Linear(3, 2), rows, loss=loss, out="job", federated=True)
    assert not os.listdir()


def test_positions_that_a_model_derives_can_be_a_column():
    rows = texts([3, LENGTH, 5, 7])
    with pytest.raises(gradmill.InputError, match=r"_embeddings.*\['input_ids'\].*column"):
        gradmill.export(encoder("roberta"), rows, out="job", federated=True)
    more = {"position_ids": list(range(2, LENGTH + 2)), "token_type_ids": [0] * LENGTH}
    rows = [{**row, **more} for row in rows]
    check_records(encoder("roberta"), rows[:3], rows)


def test_a_loss_that_couples_samples_is_refused():
    def loss(model, x, y):
        return F.cross_entropy(model(x), y, weight=torch.tensor([1.0, 3.0]))

    rows = [(torch.randn(3), at % 2) for at in range(5)]
    with pytest.raises(gradmill.InputError, match="one record at a time"):
        gradmill.export(nn.Linear(3, 2), rows, loss=loss, out="job", federated=True)


@pytest.mark.parametrize(
    "options",
    [{"label_smoothing": 0.1}, {"weight": torch.tensor([1.0, 3, 2]), "reduction": "none"}],
)
def test_label_smoothing_and_class_weights(options):
    def loss(model, x, y):
        return F.cross_entropy(model(x), y, **options).mean()

    rows = [(torch.randn(4), at % 3) for at in range(12)]
    rows[9] = rows[9][0], -100
    check_records(nn.Linear(4, 3), rows[:5], rows, loss)
    with pytest.raises(gradmill.InputError, match="has 3, but .* only 0 to 2"):
        gradmill.write_records("job", [(torch.randn(4), 3)], people=[1], out="other")


def test_a_site_hears_of_columns_that_are_left_out(caplog):
    rows = texts([3, LENGTH, 5, 7])
    job = gradmill.export(encoder("bert"), rows, out="job", federated=True).parent
    caplog.clear()
    gradmill.write_records(job, [{**row, "who": 7} for row in rows], people="who", out="same")
    assert not caplog.text
    pairs = [{**row, "token_type_ids": row["attention_mask"]} for row in rows]
    gradmill.write_records(job, pairs, people="who", out="pairs")
    assert "does not take the columns ['token_type_ids']" in caplog.text


@pytest.mark.parametrize("names", [["cat", "dog"], ["bird", "cat", "dog"]])
def test_a_site_hears_that_it_numbers_other_classes(names, caplog):
    class Folder(list):
        classes = names

    subset = torch.utils.data.Subset(Folder(pictures(2)), [1])
    gradmill.write_records(image_job(), subset, people=[1], out="images")
    gradmill.export(encoder("bert"), texts([3, LENGTH, 5, 7]), out="bert", federated=True)
    table = datasets.Dataset.from_list(texts([3, 4]))
    table = table.cast_column("label", datasets.ClassLabel(names=names))
    gradmill.write_records("bert", table, people="who", out="texts")
    for key in (1, "label"):
        warning = f"classes in the column {key!r}, but the model has 3"
        assert (warning in caplog.text) == (len(names) != 3)


def test_records_are_private_and_name_nobody(monkeypatch):
    job = image_job()
    monkeypatch.setattr(tempfile, "tempdir", "/nonexistent")
    mask = os.umask(0)
    try:
        people = ["Ann  Lee", 7, " Ann Lee", 7.0, torch.tensor(7), "7", numpy.str_("Bo\n")]
        out = gradmill.write_records(job, pictures(7), people=people, out="site")
    finally:
        os.umask(mask)
    assert sorted(os.listdir()) == ["job", "site"]
    assert stat.S_IMODE(out.stat().st_mode) == 0o700
    assert {stat.S_IMODE(file.stat().st_mode) for file in out.iterdir()} == {0o600}
    assert (out / "people.txt").read_text().split() == list("0101112")
    with pytest.raises(gradmill.Error, match="exists"):
        gradmill.write_records(job, pictures(7), people=people, out="site")
    assert (out / "x.npy").exists()


def test_rows_that_do_not_fit_are_refused_and_leave_nothing():
    job, (image, _) = image_job(), pictures(1)[0]

    def refused(message, row=(image, 0), people=(1, 2)):
        with pytest.raises(gradmill.InputError, match=message):
            gradmill.write_records(job, [(image, 0), row], people=people, out="site")
        assert os.listdir() == ["job"]

    refused(r"row 1: the column 0 is uint8 \[3, 5, 5\].*\[3, 6, 6\]", (image.resize((5, 5)), 0))
    refused("is float .* takes uint8", (torch.rand(3, 6, 6), 0))
    refused("the column 1 has 3, but the model has only 0 to 2", (image, 3))
    refused("the column 1 is float", (image, 1.5))
    refused("the column 1 has a str", (image, "coat"))
    refused("the column 1 is missing", (image,))
    for people in (None, [1], {0: "a", 1: "b"}):
        refused("each of the 2 rows", people=people)
    for person in (None, " ", float("nan")):
        refused("row 1: its person", people=[1, person])
    refused("the column 'who' is missing", people="who")


def test_a_mask_must_pad_on_the_right():
    rows = texts([3, LENGTH, 5, 7])
    job = gradmill.export(encoder("bert"), rows, out="job", federated=True).parent
    out = gradmill.write_records(job, rows, people="who", out="site")
    assert (out / "people.txt").read_text().split() == list("0011")
    for mask in ([0] * LENGTH, [0] + [1] * (LENGTH - 1), [2] + [0] * (LENGTH - 1)):
        with pytest.raises(gradmill.InputError, match="ones and then zeros"):
            gradmill.write_records(job, [{**rows[0], "attention_mask": mask}], people=[1], out="b")


def test_a_damaged_graph_is_refused():
    path = image_job() / "graph.json"
    graph = json.loads(path.read_text())
    image, label = graph["columns"]
    odd = [{"shape": "abc"}, {"shape": [2**70]}, {"key": []}, {"type": []}, {"code": "1"}]
    odd += [{"limit": "3"}, {"mask": 1}, {"shape": [3, 6]}]
    damaged = [{**graph, "columns": [{**image, **change}, label]} for change in odd]
    damaged += [{**graph, "columns": [image]}, {**graph, "x": "object"}, [], None]
    for text in [*map(json.dumps, damaged), "[" * 100000, "\x80\x04"]:
        path.write_text(text)
        with pytest.raises(gradmill.InputError, match="is not the graph"):
            gradmill.write_records(path, pictures(2), people=[1, 2], out="site")
    del graph["columns"]
    path.write_text(json.dumps(graph))
    with pytest.raises(gradmill.InputError, match="federated=True"):
        gradmill.write_records(path, pictures(2), people=[1, 2], out="site")

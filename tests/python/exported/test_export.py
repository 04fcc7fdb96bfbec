"""Tests the messages, refusals and output files of `export` and `load_into`."""

import copy
import itertools
import json
import pathlib
import random
import threading
import tracemalloc

import datasets
import gradmill
import numpy
import PIL.Image
import pytest
import torch
import torch.nn.functional as F
import transformers
from gradmill._torch import algebra, effects, rules
from torch import nn


def classify(model, x, y):
    return F.cross_entropy(model(x), y)


def points(count=20):
    return [(torch.randn(4), at % 3) for at in range(count)]


def mlp():
    return nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 3))


def bert(head=transformers.BertForSequenceClassification):
    sizes = {"hidden_size": 8, "num_attention_heads": 2, "intermediate_size": 8, "vocab_size": 50}
    config = transformers.BertConfig(num_hidden_layers=1, num_labels=3, **sizes)
    return head(config)


def texts(count=30):
    return [
        {
            "text": "a",
            "input_ids": [5, at + 1, 7, 0],
            "attention_mask": [1, 1, 1, 0],
            "label": at % 3,
        }
        for at in range(count)
    ]


def refused(message, model, rows, loss=classify, **more):
    """Expects `export` to fail with this message, and to leave no file behind."""
    with pytest.raises(gradmill.InputError, match=message) as caught:
        gradmill.export(model, rows, loss=loss, out="deep/job", **more)
    assert not list(pathlib.Path().iterdir())
    return caught.value.message


def notes():
    return " ".join(json.loads(pathlib.Path("job/graph.json").read_text())["notes"])


class Odd(nn.Module):
    def __init__(self):
        super().__init__()
        self.convs = nn.Sequential(*(nn.Conv3d(4, 4, 1) for _ in range(3)))
        self.head = nn.Linear(4, 3)

    def forward(self, x):
        x = self.convs(x.view(-1, 4, 1, 1, 1)).flatten(1)
        return self.head(torch.tan(x))  # tangent


def test_all_operations_without_a_rule_are_listed_with_module_and_line():
    def loss(model, x, y):
        logits = model.odd(x)
        logits.argmax(1).eq(y).sum()  # The loss does not depend on this.
        return F.cross_entropy(logits.cumsum(1), y)  # cumulative

    def line(mark):
        lines = pathlib.Path(__file__).read_text().splitlines()
        return f"{__file__}:{next(at for at, text in enumerate(lines, 1) if text.endswith(mark))}"

    message = refused("no rule", nn.ModuleDict({"odd": Odd()}), points(), loss)
    assert message.splitlines()[1:] == [
        f"  conv3d, in model.odd.convs.0 and 2 more times ({line('.flatten(1)')})",
        f"  tan, in model.odd ({line('# tangent')})",
        f"  cumsum, in the loss ({line('# cumulative')})",
    ]


def changes_a_slice(model, x, y):
    logits = model(x)
    logits[:, 0] *= 2
    return F.cross_entropy(logits, y)


def writes_into_zeros(model, x, y):
    wide = torch.zeros(len(x), 5)
    wide[:, :3] = model(x)
    return F.cross_entropy(wide, y)


def changes_its_rows(model, x, y):
    x[:, 0] = 1
    return classify(model, x, y)


def counts_its_calls(model, x, y):
    model.calls += 1
    return classify(model, x, y)


def keeps_an_average(model, x, y):
    logits = model(x)
    with torch.no_grad():
        model.calls.lerp_(logits.mean(), 1e-9)
    return F.cross_entropy(logits, y)


@pytest.mark.parametrize(
    ("loss", "message"),
    [
        (changes_a_slice, "changes a part or a view"),
        (changes_its_rows, "changes a part or a view"),
        (counts_its_calls, "changes a parameter or a buffer"),
        (keeps_an_average, "changes a parameter or a buffer"),
        (lambda m, x, y: classify(m, -x if random.random() < 1e-9 else x, y), "keep one draw"),
        (lambda m, x, y: classify(m, x * numpy.random.beta(9, 1), y), "keep one draw"),
        (lambda m, x, y: classify(m, x * torch.poisson(x.abs()), y), "poisson, in the loss"),
        (writes_into_zeros, "changes a part or a view"),
        (lambda m, x, y: classify(m, x, y).half().float(), "torch.float16"),
        (lambda m, x, y: classify(m, x / x.cumsum(0), y), "several rows together"),
        (lambda m, x, y: classify(m, x, y) * y.sum().item(), "several rows together"),
        (lambda m, x, y: m(x)[y > 0].square().mean(), "index"),
        (
            lambda m, x, y: classify(m, x, y) if x.sum() > 0 else m(x).mean(),
            r"row \d+: Python takes another branch",
        ),
        (
            lambda m, x, y: m(x).mean() if m(x).sum() > 0 else m(x).sum(),
            r"changes in training, in the loss \(.*:\d+\)",
        ),
        (
            lambda m, x, y: m(x).mean() if y.max().item() > 0 else m(x).sum(),
            r"branches on a tensor.* loss=",
        ),
        (lambda m, x, y: torch.einsum("bii", m[0](x)[:, :4].view(-1, 2, 2)).mean(), "a diagonal"),
        (lambda m, x, y: m(x).sum(1), "must return one number"),
        (lambda m, x, y: x.mean(), "no parameter"),
        (lambda m, x, y: m(x).mean() / 0, "loss on rows .* is -?inf"),
    ],
)
def test_losses_that_are_refused(loss, message):
    model = mlp()
    model.register_buffer("calls", torch.zeros(1))
    refused(message, model, points(), loss)


def test_models_that_are_refused():
    refused(r"float\(\)", mlp().bfloat16(), points())
    refused("torch.nn.Module", "bert-base-uncased", points())
    refused("no parameter", mlp().requires_grad_(False), points())
    refused("returns no loss", mlp(), [x for x, _ in points()], None)
    refused('batch_norm: expected one of .*"frozen"', mlp(), points(), batch_norm="freeze")
    refused("accept: expected one of", mlp(), points(), accept=["all"])


class Reversed(torch.autograd.Function):
    """A function with a custom gradient, which torch.export drops since it records only the forward
    pass.
    """

    @staticmethod
    def forward(_, x):
        return x * 1

    @staticmethod
    def backward(_, dy):
        return -dy


def test_a_gradient_that_the_graph_lacks_is_noticed(monkeypatch):
    def loss(model, x, y):
        return F.cross_entropy(model[2](Reversed.apply(model[0](x))), y)

    refused("ReversedBackward", mlp(), points(), loss)
    monkeypatch.setattr(effects, "custom_gradient", lambda *_: None)
    refused("not the model.* 2 of 4 gradients differ, up to 0.bias", mlp(), points(), loss)


class Clipped(Reversed):
    @staticmethod
    def backward(_, dy):
        return dy.clamp(-100, 100)


def hooks_its_logits(model, x, y):
    logits = model(x)
    if logits.requires_grad:
        logits.register_hook(lambda dy: dy.clamp(-100, 100))
    return F.cross_entropy(logits, y)


@pytest.mark.parametrize(
    ("prepare", "loss", "name"),
    [
        (lambda m: m[0].bias.register_hook(lambda dy: dy.clamp(-100, 100)), classify, "on 0.bias"),
        (lambda m: m[2].register_full_backward_hook(lambda *_: None), classify, "BackwardHook"),
        (lambda m: None, lambda m, x, y: F.cross_entropy(Clipped.apply(m(x)), y), "Clipped"),
        (lambda m: None, hooks_its_logits, "has a hook"),
    ],
)
def test_a_custom_gradient_is_refused_unless_it_is_accepted(prepare, loss, name):
    model = mlp()
    prepare(model)
    assert 'accept=["gradient_hooks"]' in refused(name, model, points(), loss)
    gradmill.export(model, points(), loss=loss, accept=["gradient_hooks"], out="job")
    assert name in notes()


CALLS = 0


def counts_globally(model, x, y):
    global CALLS
    CALLS += 1
    return classify(model, x, y)


class Scheduled:
    def __init__(self):
        self.schedule = {"steps": itertools.count()}

    def __call__(self, model, x, y):
        return classify(model, x, y) * (next(self.schedule["steps"]) < 1000)


def counts_in_the_model(model, x, y):
    model[1].calls = getattr(model[1], "calls", 0) + 1
    return classify(model, x, y)


def with_a_generator():
    own = random.Random(1)
    return lambda m, x, y: classify(m, x, y) * (own.random() < 2)


@pytest.mark.parametrize(
    ("loss", "name"),
    [
        (counts_globally, "loss.CALLS"),
        (Scheduled(), "loss.schedule.steps"),
        (counts_in_the_model, "model.1.calls"),
        (with_a_generator(), "loss.own"),
    ],
)
def test_state_that_changes_is_refused_although_the_loss_does_not_show_it(loss, name):
    assert 'accept=["python_state"]' in refused(f"{name} changes from call", mlp(), points(), loss)
    gradmill.export(mlp(), points(), loss=loss, accept="python_state", out="job")
    assert name in notes()


def test_a_branch_on_the_data_is_checked_on_every_row(trains_like_pytorch):
    def loss(model, x, y):
        return classify(model, x, y) * (2 if (y >= 0).all() else 1)

    rows = points(400)
    rows[399] = rows[399][0], -100
    refused("row 399: Python takes another branch", mlp(), rows, loss)
    trains_like_pytorch(mlp(), rows[:5], loss)


def assigns_an_average(model, x, y):
    logits = model(x)
    model.calls = 0.9 * model.calls + 0.1 * logits.detach().mean()
    return F.cross_entropy(logits, y)


@pytest.mark.parametrize(
    ("loss", "message"),
    [(assigns_an_average, "its buffer calls"), (counts_its_calls, "a parameter or a buffer")],
)
def test_a_buffer_that_changes_is_refused_and_restored(loss, message):
    model, calls = mlp(), torch.zeros(1)
    model.register_buffer("calls", calls)
    model.register_buffer("absent", torch.tensor(torch.nan))
    refused(f"changes {message}", model, points(), loss)
    assert model.calls is calls
    assert calls.item() == 0


def test_compared_rows_without_labels_are_explained():
    refused("nan; .* rows without any label", mlp(), [(x, -100) for x, _ in points()])


def test_a_wrong_rule_is_noticed_behind_a_layer_of_zeros(monkeypatch):
    model = mlp()
    nn.init.zeros_(model[2].weight)
    monkeypatch.setitem(rules.RULES, "tanh", lambda g, x: algebra.unary(g, "sigmoid", x))
    refused("not the model", model, points())


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (
            {"input_ids": [5, 6, 7]},
            r"row 27: the column 'input_ids' is .*\[3\].*a mask of their length",
        ),
        ({"input_ids": [5, 50, 7, 0]}, "row 27: an index of an embedding is 50, .* 0 to 49"),
        ({"label": -1}, "row 27: a label is -1"),
        ({"label": 0.5}, "row 27: the column 'label' is torch.float32"),
        ({"label": None}, "row 27: the column 'label' has a NoneType"),
        ({"attention_mask": [0, 0, 0, 0]}, "row 27: the attention mask"),
    ],
)
def test_a_bad_row_is_named(change, message):
    rows = texts()
    rows[27].update(change)
    refused("data, " + message, bert(), rows, None, batch=4)
    refused("data, row 27: ", bert(), rows, None)
    refused("validation, " + message, bert(), texts(), None, validation=rows)


def test_data_that_is_refused():
    refused("has no rows", mlp(), [])
    refused("has a length, not generator", mlp(), (row for row in points()))
    refused("has a length, not dict", mlp(), {"x": [[1.0] * 4], "y": [1]})
    refused("has a length, not str", mlp(), "data.csv")
    refused('the loss takes "y", but the rows have only', mlp(), [{"x": [1.0] * 4, "label": 1}])
    refused("copies of training rows", mlp(), points(), copies=2, validation=0.2)
    rows = points(40)
    rows[37][0][2] = torch.nan
    refused("row 37: .*NaN", mlp(), rows)
    # This loss divides by the maximum of the rows so far, which only a late row reveals.
    rows = [(torch.tensor([1.0, 0, 0, 9 if at == 36 else 1]), 0) for at in range(40)]
    refused(
        "depends on the other rows",
        mlp(),
        rows,
        lambda m, x, y: classify(m, x / x.cummax(0)[0].clamp(min=1), y),
        batch=4,
    )


@pytest.mark.parametrize("count", [1, 11, 12, 13, 24, 25, 40])
def test_every_row_is_stored_once_and_in_order(count):
    rows = points(count)
    gradmill.export(mlp(), rows, loss=classify, validation=rows[::-1], out="job")
    for prefix, expected in (("", rows), ("validation_", rows[::-1])):
        assert numpy.array_equal(numpy.load(f"job/{prefix}x.npy"), [x for x, _ in expected])
        assert pathlib.Path(f"job/{prefix}x.npy").stat().st_mode & 0o077 == 0
        assert numpy.load(f"job/{prefix}y.npy").tolist() == [[y] for _, y in expected]
    assert notes() == ""


class Augmenting(torch.utils.data.Dataset):
    """A dataset that generates its images when they are read, with one pixel differing in each
    read.
    """

    def __init__(self, count):
        self.count, self.draws = count, 0

    def __len__(self):
        return self.count

    def __getitem__(self, at):
        self.draws += 1
        image = numpy.full((3, 32, 32), at % 256, numpy.uint8)
        image[0, 0, 0] = self.draws % 251
        return image, at % 3


def test_a_dataset_is_streamed_and_its_draws_are_stored(caplog):
    model = nn.Sequential(nn.Conv2d(3, 3, 32), nn.Flatten())
    job = {"loss": lambda m, x, y: classify(m, x / 255, y), "out": "job", "overwrite": True}
    refused('accept=."augmentation"', model, Augmenting(4), job["loss"])
    gradmill.export(model, Augmenting(4), accept=["augmentation"], **job)
    tracemalloc.start()
    gradmill.export(model, Augmenting(3000), copies=2, **job)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    stored = numpy.load("job/x.npy")
    assert (stored.shape, stored.dtype) == ((6000, 3 * 32 * 32), numpy.uint8)
    assert peak < stored.nbytes / 4
    assert (stored[:3000, 1:] == stored[3000:, 1:]).all()
    assert (stored[:3000, 0] != stored[3000:, 0]).all()
    assert "copies=2" in notes()
    assert "copies=2" in caplog.text


def test_a_dataset_dict_with_text_and_other_columns(caplog):
    table = datasets.Dataset.from_list([{**row, "id": 1} for row in texts()])
    job = gradmill.export(bert(), table.train_test_split(0.2), out="job")
    assert job == pathlib.Path("job/job.json").absolute()
    assert "does not take the columns ['id']" in caplog.text
    for difference in ("other random numbers", "attention weights"):
        assert difference in notes()
        assert difference in caplog.text
    assert [len(numpy.load(f"job/{name}.npy")) for name in ("x", "validation_x")] == [24, 6]
    assert "loss_validation" in gradmill.train("job", out="result", batch=3).history[-1]


def test_the_accuracy_over_tokens_is_that_of_pytorch():
    model = bert(transformers.BertForTokenClassification)
    ids = torch.randint(1, 50, [37, 6])
    mask = torch.arange(6) < torch.randint(1, 7, [37, 1])
    batch = {"input_ids": ids, "attention_mask": mask, "labels": torch.where(mask, ids % 3, -100)}
    rows = [{name: column[at] for name, column in batch.items()} for at in range(37)]

    def accuracy():
        right = model.eval()(**batch).logits.argmax(-1) == batch["labels"]
        return pytest.approx(right.sum().item() / mask.sum().item())

    job, before = gradmill.export(model, rows, validation=rows, out="job"), accuracy()
    run = gradmill.train(job, out="result", steps=20, lr=0.02, allow=["leaked_validation"])
    run.load_into(model)
    found = gradmill.evaluate(run, job)["metrics"]["token_accuracy"]
    assert (found["base"], found["result"]) == (before, accuracy())


def test_pil_images_have_their_channels_first():
    pixels = numpy.arange(24, dtype=numpy.uint8).reshape(2, 4, 3)
    table = datasets.Dataset.from_list([{"image": PIL.Image.fromarray(pixels), "y": 1}] * 3)
    model = nn.Sequential(nn.Conv2d(3, 3, (2, 4)), nn.BatchNorm2d(3), nn.Flatten())
    loss = lambda m, image, y: classify(m, image / 255, y)
    gradmill.export(model, table, loss=loss, batch_norm="frozen", out="job")
    assert numpy.load("job/x.npy")[0].tolist() == pixels.transpose(2, 0, 1).flatten().tolist()
    assert "Batch norm uses its running statistics" in notes()


def test_a_model_that_differs_in_eval_mode_is_evaluated_in_it():
    def loss(model, x, y):
        return classify(model, x, y) * (2 if model.training else 1)

    model, rows = mlp().eval(), points(4)
    job = gradmill.export(model, rows, loss=loss, validation=rows, out="job")
    expected = classify(model, *torch.utils.data.default_collate(rows)).item()
    run = gradmill.train(job, out="result", allow=["leaked_validation"])
    assert next(each["loss"] for each in run.history if "loss" in each) == pytest.approx(
        2 * expected
    )
    assert gradmill.evaluate(run, job)["metrics"]["loss"]["base"] == pytest.approx(expected)


def test_a_parameter_outside_the_model_is_refused():
    temperature = nn.Parameter(torch.ones(1))
    refused(
        "not part of the model", mlp(), points(), lambda m, x, y: classify(m, x * temperature, y)
    )


def test_dropout_has_the_models_rate():
    model = nn.Sequential(nn.Linear(1, 4000, bias=False), nn.Dropout(0.25))
    nn.init.ones_(model[0].weight)
    job = gradmill.export(
        model, [torch.ones(1)] * 4, loss=lambda m, x: m(x).square().mean(), out="job"
    )
    loss = gradmill.train(job, out="result", steps=1).history[0]["loss"]
    # The tolerance is over six standard deviations.
    assert loss == pytest.approx(1 / 0.75, rel=0.03)


def test_the_model_is_left_as_it_was_and_the_export_repeats():
    model = nn.Sequential(nn.BatchNorm1d(4), nn.Dropout(), mlp().eval())
    before, modes, rows = (
        copy.deepcopy(model.state_dict()),
        [m.training for m in model.modules()],
        points(),
    )
    first, second = (
        gradmill.export(model, rows, loss=classify, out=f"{n}/job").parent for n in "ab"
    )
    torch.testing.assert_close(model.state_dict(), before, rtol=0, atol=0)
    assert modes == [module.training for module in model.modules()]
    assert all(parameter.grad is None for parameter in model.parameters())
    files = {path.name: path.read_bytes() for path in first.iterdir()}
    assert files == {path.name: path.read_bytes() for path in second.iterdir()}
    shared = {path.stat().st_mode for path in first.iterdir() if path.suffix != ".npy"}
    assert len(shared) == 1
    assert {path.stat().st_mode & 0o777 for path in first.glob("*.npy")} == {0o600}


def test_a_folder_is_replaced_only_on_request():
    job = {"loss": classify, "out": "job"}
    gradmill.export(mlp(), points(), validation=points(), **job)
    pathlib.Path("job/mine.txt").write_text("kept")
    before = {path: path.read_bytes() for path in pathlib.Path("job").iterdir()}
    with pytest.raises(gradmill.Error, match="overwrite=True"):
        gradmill.export(mlp(), points(), **job)
    cancel = threading.Event()
    cancel.set()
    with pytest.raises(gradmill.CancelledError):
        gradmill.export(mlp(), points(), overwrite=True, cancel=cancel, **job)
    assert before == {path: path.read_bytes() for path in pathlib.Path("job").iterdir()}
    gradmill.export(mlp(), points(), validation=0.2, overwrite=True, **job)
    names = "graph.json job.json mine.txt model.safetensors x.npy y.npy"
    assert sorted(path.name for path in pathlib.Path("job").iterdir()) == names.split()
    assert "loss_validation" in gradmill.train("job", out="result", batch=4).history[-1]


def test_load_into_another_model():
    model = mlp()
    run = gradmill.train(gradmill.export(model, points(), loss=classify, out="job"), out="result")
    run.load_into(model)
    fresh = mlp().double()
    gradmill.load_into("result", fresh)
    torch.testing.assert_close(fresh.float().state_dict(), model.state_dict(), rtol=0, atol=0)

    other = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 4))
    before = copy.deepcopy(other.state_dict())
    with pytest.raises(gradmill.InputError, match=r"2.weight is \[4, 8\] in the model"):
        run.load_into(other)
    torch.testing.assert_close(other.state_dict(), before, rtol=0, atol=0)
    with pytest.raises(gradmill.InputError, match="no parameter 0.weight"):
        run.load_into(nn.Linear(4, 3))
    with pytest.raises(gradmill.InputError, match="not the result"):
        gradmill.load_into("job", model)


def test_other_frozen_parameters_and_buffers_are_refused(caplog):
    model = nn.Sequential(nn.Linear(4, 8), nn.BatchNorm1d(8), nn.Linear(8, 3).requires_grad_(False))
    model[1].num_batches_tracked += 1
    rows = [(torch.randn(4), at % 3) for at in range(20)]
    job = gradmill.export(model, rows, loss=lambda m, x, y: F.cross_entropy(m(x), y), out="job")
    run = gradmill.train(job, out="result", lr=0.1)

    def said(target):
        caplog.clear()
        run.load_into(target, strict=False)
        return caplog.text

    for dtype in torch.float32, torch.float64, torch.bfloat16, torch.float16:
        assert not said(copy.deepcopy(model).to(dtype))
    model[1].running_mean += 1
    assert "1.running_mean had other values" in said(model)
    with pytest.raises(gradmill.InputError, match="not the model that was trained.*strict=False"):
        run.load_into(model)
    model[2].reset_parameters()
    assert "2.weight and 2 more had other values" in said(model)
    with pytest.raises(gradmill.InputError, match="meta device"):
        run.load_into(model.to("meta"))

"""Tests what a whole job does with batch norm, groups of parameters, padding and predictions."""

import copy
import gzip
import json
import pathlib
import random
import threading

import gradmill
import numpy
import pytest
import sklearn.datasets
import sklearn.metrics
import timm
import torch
import torch.nn.functional as F
import transformers
from conftest import graph_of_job, ours_at, padded
from torch import nn

FASHION = pathlib.Path("/usr/share/datasets/fashion-mnist")


def classify(model, x, y):
    return F.cross_entropy(model(x), y)


def normed(width=4, classes=3):
    layers = nn.Linear(width, 32), nn.BatchNorm1d(32), nn.ReLU(), nn.Linear(32, classes)
    return nn.Sequential(nn.BatchNorm1d(width), *layers)


def points(count):
    return [(torch.randn(4) * 9 + 50, at % 3) for at in range(count)]


def test_batch_norm_has_each_shards_statistics_and_bypasses_the_optimizer():
    """PyTorch does what DistributedDataParallel does, and averages the devices' buffers."""
    model, rows = normed(), points(12)
    theirs = copy.deepcopy(model)
    job = gradmill.export(model, rows, loss=classify, out="job")
    optimizer = {"name": "sgd", "lr": 0.1, "momentum": 0.9, "weight_decay": 0.5}
    settings = {"steps": 3, "shards": 3, "clip_norm": 0.1, "schedule": {"name": "constant"}}
    gradmill.train(job, out="result", optimizer=optimizer, **settings).load_into(model)

    groups = [{"params": [p], "weight_decay": 0.5 * (p.dim() > 1)} for p in theirs.parameters()]
    sgd = torch.optim.SGD(groups, 0.1, 0.9)
    for step in range(3):
        start, ends = copy.deepcopy(dict(theirs.named_buffers())), []
        sgd.zero_grad()
        for shard in torch.tensor(ours_at(step, 12)[0]).chunk(3):
            theirs.load_state_dict(start, strict=False)
            (
                classify(theirs, *torch.utils.data.default_collate([rows[at] for at in shard])) / 3
            ).backward()
            ends.append(copy.deepcopy(dict(theirs.named_buffers())))
        theirs.load_state_dict(
            {name: sum(end[name] for end in ends) / 3 for name in start}, strict=False
        )
        nn.utils.clip_grad_norm_(theirs.parameters(), 0.1)
        sgd.step()
    torch.testing.assert_close(model.state_dict(), theirs.state_dict(), rtol=1e-4, atol=1e-5)
    assert model[0].num_batches_tracked == 3


@pytest.mark.parametrize("momentum", [0.3, None])
def test_a_layer_that_is_called_twice_moves_its_statistics_twice(momentum, trains_like_pytorch):
    model = normed()
    model[0].momentum = model[2].momentum = momentum
    loss = lambda model, x, y: classify(model, x, y) + classify(model, -x, y)
    trains_like_pytorch(model, points(6), loss, steps=3)


def test_batch_norm_without_statistics(trains_like_pytorch):
    model = nn.Sequential(nn.BatchNorm1d(4, track_running_stats=False), nn.Linear(4, 3))
    trains_like_pytorch(model, points(6), classify)


@pytest.mark.parametrize(
    ("seen", "choice", "learns"), [(0, None, 2), (5, None, 1), (5, "learn", 2), (0, "frozen", 0)]
)
def test_which_batch_norms_learn(seen, choice, learns):
    model = normed()
    model[0].num_batches_tracked += seen
    gradmill.export(model, points(6), loss=classify, batch_norm=choice, out="job")
    assert len(graph_of_job().get("statistics", [])) == 3 * learns
    assert ("they do not change" in " ".join(graph_of_job()["notes"])) == (learns < 2)


def test_jobs_that_cannot_have_batch_statistics_are_refused():
    with pytest.raises(gradmill.InputError, match="sites cannot share the statistics"):
        gradmill.export(normed(), points(8), loss=classify, federated=True, out="job")
    with pytest.raises(gradmill.InputError, match="no shard of one sample"):
        gradmill.export(normed(), points(8), loss=classify, batch=1, out="job")
    job = gradmill.export(normed(), points(8), loss=classify, out="job")
    with pytest.raises(gradmill.InputError, match="DiLoCo job cannot keep the running statistics"):
        gradmill.train(job, out="result", shards=2, steps=4, replicas=2, inner_steps=2)
    with pytest.raises(gradmill.InputError, match="has 1 sample, but .* at least 2"):
        gradmill.train(job, out="result", shards=8)


def test_a_stopped_job_with_statistics_and_noise_resumes_to_the_same_weights():
    loss = lambda model, x, y: classify(model, x + torch.randn_like(x), y)
    job = gradmill.export(normed(), points(64), loss=loss, batch=8, out="job")
    whole = gradmill.train(job, out="whole", steps=400)
    stop = threading.Event()
    with pytest.raises(gradmill.CancelledError):
        gradmill.train(
            job,
            out="parts",
            steps=400,
            cancel=stop,
            on_event=lambda e: e.get("step", 0) > 9 and stop.set(),
        )
    assert gradmill.train(job, out="parts", steps=400, resume=True).params == whole.params


def held_out_accuracies(make, training, held_out, steps, lr):
    """Returns the accuracies in percent of Gradmill and of PyTorch, as means of three seeds."""
    ends = []
    for seed in range(3):
        torch.manual_seed(seed)
        ours = make()
        theirs, rows = copy.deepcopy(ours), torch.utils.data.TensorDataset(*training)
        job = gradmill.export(ours, rows, loss=classify, out="job", overwrite=True)
        gradmill.train(job, out="result", overwrite=True, steps=steps, lr=lr, seed=seed).load_into(
            ours
        )
        optimizer = torch.optim.AdamW(theirs.parameters(), lr, weight_decay=0)
        schedule = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0, steps)
        order = torch.cat([torch.randperm(len(rows)) for _ in range(32 * steps // len(rows) + 1)])
        for batch in order.split(32)[:steps]:
            optimizer.zero_grad()
            classify(theirs, *rows[batch]).backward()
            nn.utils.clip_grad_norm_(theirs.parameters(), 1)
            optimizer.step()
            schedule.step()
        with torch.no_grad():
            ends.append(
                [(m.eval()(held_out[0]).argmax(1) == held_out[1]).sum() for m in (ours, theirs)]
            )
    means = torch.tensor(ends).float().mean(0) * 100 / len(held_out[1])
    print(f"the accuracy is {means[0]:.1f} %, and {means[1]:.1f} % in PyTorch")
    return means


def test_an_mlp_learns_an_unscaled_table():
    x, y = map(torch.tensor, sklearn.datasets.load_wine(return_X_y=True))
    held = torch.arange(len(y)) % 3 == 0
    split = (x[~held].float(), y[~held]), (x[held].float(), y[held])
    ours, theirs = held_out_accuracies(lambda: normed(13), *split, 130, 0.01)
    assert theirs > 90
    assert ours > theirs - 2


def clothes(name, count):
    images, labels = (
        numpy.frombuffer(gzip.decompress((FASHION / f"{name}-{file}-ubyte.gz").read_bytes()), "u1")
        for file in ("images-idx3", "labels-idx1")
    )
    pixels = torch.tensor(images[16:].reshape(-1, 1, 28, 28)[:count])
    return pixels / 255, torch.tensor(labels[8:][:count]).long()


def test_a_thin_resnet_learns_from_scratch():
    def make():
        options = {"in_chans": 1, "num_classes": 10, "channels": (16, 32, 64, 128)}
        return timm.create_model("resnet18", **options)

    ours, theirs = held_out_accuracies(
        make, clothes("train", 6400), clothes("t10k", 4000), 200, 3e-3
    )
    assert theirs > 75
    assert ours > theirs - 2


def test_groups_have_their_own_rates_and_decay():
    model = nn.Sequential(
        nn.Linear(4, 8),
        nn.Unflatten(1, [2, 4]),
        nn.LayerNorm([2, 4]),
        nn.Flatten(),
        nn.Linear(8, 8),
        nn.Linear(8, 3),
    )
    theirs, rows = copy.deepcopy(model), [(torch.randn(4), at % 3) for at in range(6)]
    job = gradmill.export(model, rows, loss=classify, out="job")
    groups = [
        {"names": ["5."], "lr": 0.05, "weight_decay": 2},
        {"names": ["0.", "5."], "lr": 0.002},
    ]
    optimizer = {
        "lr": 0.01,
        "weight_decay": 0.7,
        "betas": [0.9, 0.999],
        "eps": 1e-8,
        "groups": groups,
    }
    gradmill.train(job, out="result", steps=4, clip_norm=0, optimizer=optimizer).load_into(model)

    rates, decays = (
        {"5": 0.05, "0": 0.002},
        {"5.weight": 2, "5.bias": 2, "0.weight": 0.7, "4.weight": 0.7},
    )
    adamw = torch.optim.AdamW(
        {"params": [p], "lr": rates.get(name[0], 0.01), "weight_decay": decays.get(name, 0)}
        for name, p in theirs.named_parameters()
    )
    schedule = torch.optim.lr_scheduler.LinearLR(adamw, 1, 0, 4)
    for _ in range(4):
        adamw.zero_grad()
        classify(theirs, *torch.utils.data.default_collate(rows)).backward()
        adamw.step()
        schedule.step()
    torch.testing.assert_close(model.state_dict(), theirs.state_dict(), rtol=1e-3, atol=1e-5)
    with pytest.raises(gradmill.InputError, match="group 0 gets no trained parameter"):
        gradmill.train(job, out="other", groups=[{"names": ["classifer"], "lr": 1}])


def evaluated(model, rows, loss):
    job = gradmill.export(model, rows[:40], loss=loss, validation=rows[40:], out="job")
    run = gradmill.train(job, out="result", steps=30, lr=0.03)
    run.load_into(model)
    metrics = gradmill.evaluate(run, job, out="lines.jsonl")["metrics"]
    lines = [json.loads(line) for line in pathlib.Path("lines.jsonl").read_text().splitlines()]
    x, y = torch.utils.data.default_collate(rows[40:])
    figures = {name: pytest.approx(each["result"], rel=1e-5) for name, each in metrics.items()}
    return (
        figures,
        torch.tensor([line["result"]["prediction"] for line in lines]),
        model.eval()(x).detach(),
        y,
    )


@pytest.mark.parametrize("labels", [1, 3])
def test_eval_gives_the_f1_of_binary_labels(labels):
    rows = [(x, (x[:labels] + torch.randn(labels) > 0.4).float()) for x in torch.randn(99, 4)]
    loss = lambda model, x, y: F.binary_cross_entropy_with_logits(model(x), y)
    figures, written, logits, y = evaluated(normed(4, labels), rows, loss)
    torch.testing.assert_close(written.view_as(logits), logits.sigmoid())
    assert figures["accuracy"] == sklearn.metrics.accuracy_score(y, logits > 0)
    assert figures["f1"] == sklearn.metrics.f1_score(
        y, logits > 0, average="micro" if labels > 1 else "binary"
    )
    assert labels == 1 or figures["macro_f1"] == sklearn.metrics.f1_score(
        y, logits > 0, average="macro"
    )


def test_eval_gives_the_f1_of_two_classes():
    rows = [
        (x, int(x[0] + random.Random(at).random() > 1)) for at, x in enumerate(torch.randn(99, 4))
    ]
    figures, written, logits, y = evaluated(nn.Linear(4, 2), rows, classify)
    assert written.equal(logits.argmax(1))
    assert figures["f1"] == sklearn.metrics.f1_score(y, written)


def test_eval_gives_the_errors_of_a_regression():
    rows = [(x, x[:2] * x[2:]) for x in torch.randn(99, 4)]
    figures, written, scores, y = evaluated(
        nn.Linear(4, 2), rows, lambda m, x, y: F.huber_loss(m(x), y)
    )
    torch.testing.assert_close(written, scores)
    assert figures["mae"] == sklearn.metrics.mean_absolute_error(y, scores)
    assert figures["mse"] == sklearn.metrics.mean_squared_error(y, scores)
    assert figures["rmse"] == sklearn.metrics.root_mean_squared_error(y.flatten(), scores.flatten())


def tagger():
    sizes = {
        "hidden_size": 64,
        "num_attention_heads": 2,
        "intermediate_size": 256,
        "vocab_size": 50,
    }
    config = transformers.BertConfig(num_hidden_layers=2, num_labels=3, pad_token_id=1, **sizes)
    return transformers.BertForTokenClassification(config)


def tagged(lengths):
    rows = (torch.randint(2, 50, [length]) for length in lengths)
    return [{"input_ids": x, "attention_mask": torch.ones_like(x), "labels": x % 3} for x in rows]


def test_padding_is_not_computed(trains_like_pytorch):
    """One long row makes all others mostly padding."""
    short, lengths = [], [3 + at % 5 for at in range(199)]
    for longest in (8, 32):
        rows = tagged([*lengths, longest])
        job = gradmill.export(
            tagger(), rows, validation=tagged([2, 5, 9]), out="job", overwrite=True
        )
        short.append(gradmill.dry_run(job)["flops"])
    assert short[1] < 1.7 * short[0]
    trains_like_pytorch(tagger(), tagged([5, 1, 30, 2, 7, 3]), shards=3)
    assert graph_of_job()["masks"]


def test_an_empty_text_may_be_a_list_and_one_that_is_too_long_is_named():
    rows = [*tagged([3, 5, 4]), {"input_ids": [], "attention_mask": [], "labels": []}]
    model = transformers.GPT2LMHeadModel(
        transformers.GPT2Config(
            vocab_size=50, n_positions=9, n_embd=8, n_layer=1, n_head=2, use_cache=False
        )
    )
    with pytest.raises(gradmill.InputError, match="validation, row 1: .* 12 elements"):
        gradmill.export(model, rows[:3], validation=tagged([2, 12]), out="job")
    rows = [{name: row[name] for name in ("input_ids", "attention_mask")} for row in rows]
    loss = lambda model, input_ids, attention_mask: (
        model(input_ids) * attention_mask[..., None]
    ).mean()
    gradmill.export(nn.Embedding(50, 4), rows, loss=loss, out="job")


def test_every_task_has_room_for_its_tokens():
    rows = tagged(random.Random(0).choices([1, 2, 3, 40], [9, 9, 9, 1], k=101))
    model = tagger()
    job = gradmill.export(model, rows[:70], validation=rows[70:], out="job")
    settings = {"batch": 6, "shards": 2, "epochs": 2, "allow": ["leaked_validation"]}
    gradmill.train(job, out="replicas", replicas=2, inner_steps=5, **settings)
    run = gradmill.train(job, out="result", **settings)
    run.load_into(model)
    loss = model.eval()(**torch.utils.data.default_collate(padded(rows[70:]))).loss.item()
    assert run.history[-1]["loss_validation"] == pytest.approx(loss, rel=1e-4)


@pytest.mark.parametrize("column", ["labels", "attention_mask"])
def test_padding_is_computed_if_only_a_late_row_needs_it(column, trains_like_pytorch):
    rows = padded(tagged([3, 6, 4, 2] * 10))
    rows[-1][column][4] = 1
    trains_like_pytorch(tagger(), rows, export={"batch": 4})
    assert not graph_of_job()["masks"]


def test_large_images_are_resized_without_dense_matrices(trains_like_pytorch):
    model = nn.Sequential(
        nn.Conv2d(1, 2, 3), nn.Upsample(scale_factor=1.5, mode="bilinear"), nn.AvgPool2d(3, 1, 1)
    )
    rows = [(torch.randn(1, 700, 700),) for _ in range(2)]
    trains_like_pytorch(model, rows, lambda m, x: m(x).square().mean(), steps=1)
    assert pathlib.Path("job/model.safetensors").stat().st_size < 300_000


def test_a_tiny_probability_has_pytorchs_gradient(trains_like_pytorch):
    model = nn.Linear(1, 2, bias=False)
    model.weight.data = torch.tensor([[1.0], [0]])
    rows = [(torch.tensor([x]), torch.tensor([0.0, 1])) for x in (1.0, 20, 80, 90, 200)]
    trains_like_pytorch(
        model, rows, lambda m, x, y: F.binary_cross_entropy(m(x).softmax(1), y), steps=1
    )

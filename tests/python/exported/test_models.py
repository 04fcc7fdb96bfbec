"""Tests the export of segmentation models and of attention with masks other than padding.

It also checks that these graphs train in lower precisions, and on a broker.
"""

import json
import logging
import pathlib
import threading

import gradmill
import handwritten
import numpy
import pytest
import torch
import torch.nn.functional as F
import transformers
from conftest import graph_of_job, has_one_hash, job_change, operations_of_job
from torch import nn

# The tolerance is wider with ReLUs and max pooling, since rounding can flip their decisions.
RELUS = {"tolerance": 1e-2}


def frozen_batch_norm(channels):
    norm = nn.BatchNorm2d(channels)
    norm.num_batches_tracked += 1
    norm.running_mean.normal_(0, 0.1)
    norm.running_var.uniform_(0.1, 0.5)
    return norm


UNETS = {
    "transposed": ({}, handwritten.pixel_and_dice_loss),
    "bilinear": ({"up": "bilinear", "norm": frozen_batch_norm}, handwritten.pixel_loss),
    "nearest": (
        {"up": "nearest", "norm": lambda n: nn.InstanceNorm2d(n, affine=True)},
        handwritten.binary_and_dice_loss,
    ),
}


@pytest.mark.parametrize("name", UNETS)
def test_unets(name, trains_like_pytorch):
    options, loss = UNETS[name]
    # A side of 18 becomes odd after pooling, so the skip connections need padding.
    rows = handwritten.shapes(4, side=18)
    trains_like_pytorch(handwritten.UNet(**options), rows, loss, shards=2, **RELUS)
    assert not graph_of_job()["couples_samples"]
    assert graph_of_job()["x"] == "u8"


def sequences(count):
    return [((torch.arange(13) * (1 + at % 3) + at) % 50,) for at in range(count)]


def test_nanogpt(trains_like_pytorch):
    trains_like_pytorch(handwritten.GPT(), sequences(4), handwritten.next_token_loss, shards=2)
    assert "dropout" in operations_of_job()


def by_einsum(q, k, v, keep):
    scores = torch.einsum("bqhd,bkhd->bhqk", q, k) / 2
    weights = scores.masked_fill(~keep[:, None, None, :], -1e9).softmax(-1)
    return torch.einsum("bhqk,bkhd->bqhd", weights, v)


def by_bmm(q, k, v, keep):
    a, b, c = (x.transpose(1, 2).flatten(0, 1) for x in (q, k, v))
    bias = ((1.0 - keep.float()) * torch.finfo(torch.float32).min)[:, None, None]
    scores = torch.bmm(a, b.transpose(1, 2)).unflatten(0, [-1, 2]) + bias
    return torch.bmm(scores.flatten(0, 1).softmax(2), c).unflatten(0, [-1, 2]).transpose(1, 2)


def with_heads_first(function):
    return lambda q, k, v, keep: function(*(x.transpose(1, 2) for x in (q, k, v)), keep).transpose(
        1, 2
    )


def band(keep):
    near = (torch.arange(30).view(-1, 1) - torch.arange(40)).abs() < 5
    return keep[:, None, None, :] & near


@with_heads_first
def by_two_masks(q, k, v, keep):
    allowed = keep.long()[:, None, None, :] * torch.ones(30, 40, dtype=torch.long).tril()
    return (q @ k.mT).masked_fill(allowed == 0, -torch.inf).softmax(-1) @ v


@with_heads_first
def by_where(q, k, v, keep):
    return torch.where(band(keep) | (torch.arange(40) == 0), q @ k.mT, -torch.inf).softmax(-1) @ v


@with_heads_first
def by_an_added_infinity(q, k, v, keep):
    bias = torch.zeros(keep.shape).masked_fill(~keep, -torch.inf)
    return (q @ k.mT + bias[:, None, None]).softmax(-1) @ v


@with_heads_first
def with_queries_that_have_no_key(q, k, v, keep):
    return F.scaled_dot_product_attention(q, k, v, band(keep))


@pytest.mark.parametrize(
    "attend",
    [
        by_einsum,
        by_bmm,
        by_two_masks,
        by_where,
        by_an_added_infinity,
        with_queries_that_have_no_key,
    ],
    ids=["einsum", "bmm", "two masks", "where", "added infinity", "no key"],
)
def test_cross_attention_with_padding(attend, trains_like_pytorch):
    def loss(model, text, keep):
        q, k, v = (model[at](text).unflatten(2, [2, 4]) for at in range(3))
        return (
            (attend(q[:, :30], k, v, keep).flatten(2) - text[:, :30].sum(2, True)).square().mean()
        )

    rows = [(torch.randn(40, 3), torch.arange(40) < kept) for kept in (40, 3, 17, 31)]
    trains_like_pytorch(nn.ModuleList(nn.Linear(3, 8) for _ in range(3)), rows, loss, shards=2)
    assert not graph_of_job()["couples_samples"]
    # The dataset must store only each row's padding, and not a flag for every query and key.
    assert sum(numpy.load(f"job/{name}.npy").shape[1] for name in "xy") < 30 * 40 / 4


def test_the_transformer_of_torch(trains_like_pytorch):
    def loss(model, source, target, padding):
        later = torch.ones(5, 5, dtype=torch.bool).triu(1)
        masks = {"src_key_padding_mask": padding, "memory_key_padding_mask": padding}
        y = model["whole"](source, target, tgt_mask=later, tgt_is_causal=True, **masks)
        y, weights = model["last"](y, source, source, key_padding_mask=padding)
        return F.mse_loss(y, target) + weights.square().mean()

    whole = nn.Transformer(8, 2, 1, 1, 16, batch_first=True)
    model = nn.ModuleDict({"whole": whole, "last": nn.MultiheadAttention(8, 2, batch_first=True)})
    rows = [(torch.randn(7, 8), torch.randn(5, 8), torch.arange(7) >= 7 - at) for at in range(4)]
    trains_like_pytorch(model, rows, loss, shards=2)


def texts(length):
    masks = [(torch.arange(length) < kept).long() for kept in (length, 3, length // 2, length - 1)]
    return [
        {"input_ids": torch.randint(3, 50, [length]) * mask, "attention_mask": mask, "labels": at}
        for at, mask in enumerate(masks)
    ]


SMALL = {"hidden_size": 16, "num_attention_heads": 2, "intermediate_size": 24, "num_labels": 5}
TOKENS = {"vocab_size": 50, "pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 2}


@pytest.mark.parametrize("attention", ["sdpa", "eager"])
def test_modernbert_beyond_its_window(attention, trains_like_pytorch):
    config = transformers.ModernBertConfig(
        **SMALL,
        **TOKENS,
        cls_token_id=1,
        sep_token_id=2,
        num_hidden_layers=3,
        local_attention=8,
        initializer_range=0.3,
        classifier_pooling="mean",
        attn_implementation=attention,
    )
    model = transformers.ModernBertForSequenceClassification(config)
    trains_like_pytorch(model, texts(40), shards=2)
    assert sum(numpy.load(f"job/{name}.npy").shape[1] for name in "xy") < 8 * 40


def test_whisper(trains_like_pytorch):
    sizes = {"layers": 1, "attention_heads": 2, "ffn_dim": 24}
    config = transformers.WhisperConfig(
        **{f"{part}_{name}": n for part in ("encoder", "decoder") for name, n in sizes.items()},
        **TOKENS,
        decoder_start_token_id=1,
        d_model=16,
        num_mel_bins=6,
        max_source_positions=10,
        init_std=0.3,
    )
    labels = torch.randint(3, 50, [4, 7]).masked_fill(torch.ones(4, 7).triu(4) == 1, -100)
    rows = [{"input_features": torch.randn(6, 20), "labels": each} for each in labels]
    trains_like_pytorch(transformers.WhisperForConditionalGeneration(config), rows, shards=2)
    assert not graph_of_job()["couples_samples"]


def losses(run):
    return [step["loss"] for step in run.history]


def test_a_unet_learns_in_f32_and_bf16():
    rows, loss, found = handwritten.shapes(32), handwritten.pixel_and_dice_loss, {}
    job = gradmill.export(handwritten.UNet(), rows, loss=loss, out="job", precision="bf16")
    for precision in ("f32", "bf16"):
        run = gradmill.train(job, out=precision, precision=precision, steps=80, batch=4, lr=0.02)
        found[precision] = losses(run)
        assert found[precision][-1] < found[precision][0] / 2
    assert found["bf16"] != found["f32"]
    assert found["bf16"][0] == pytest.approx(found["f32"][0], rel=0.01)


@pytest.mark.parametrize("precision", ["bf16", "int8"])
def test_attention_by_hand_learns_in_a_lower_precision(precision):
    model, loss = handwritten.GPT(width=40), handwritten.next_token_loss
    for block in model.blocks:
        block[1].requires_grad_(False)
    job = gradmill.export(model, sequences(32), loss=loss, out="job", precision=precision)
    written = {"bf16": ("precision", "bf16"), "int8": ("profile", "int8/2")}[precision]
    assert written in json.loads(job.read_text()).items()
    settings = {"steps": 20, "batch": 8, "lr": 0.03}
    rounded = losses(gradmill.train(job, out="rounded", **settings))
    exact = losses(gradmill.train(job, out="exact", precision="f32", **settings))
    assert rounded != exact
    assert rounded == pytest.approx(exact, rel=0.02)
    assert rounded[-1] < 0.8 * rounded[0]


def wide_convnet():
    return nn.Sequential(
        *(nn.Conv2d(3, 40, 3, padding=1), nn.GELU(), nn.Conv2d(40, 48, 3, 2, 1)),
        *(nn.GELU(), nn.Conv2d(48, 36, 1), nn.GELU(), nn.ConvTranspose2d(36, 34, 2, 2)),
        *(nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(34, 3)),
    )


def stripes(count):
    return [
        (torch.randn(3, 8, 8) + 2 * torch.eye(3)[at % 3, :, None, None], at % 3)
        for at in range(count)
    ]


def classify(model, x, y):
    return F.cross_entropy(model(x), y)


def test_convolutions_learn_in_int8_and_have_one_hash(broker):
    job = gradmill.export(wide_convnet(), stripes(24), loss=classify, out="job", precision="int8")
    assert "f32_forward" not in json.loads(job.read_text())
    job_change(job, steps=12, batch=8, shards=2, optimizer={"lr": 0.01})
    rounded = losses(has_one_hash(job))
    exact = losses(gradmill.train(job, out="exact", precision="f32"))
    assert rounded != exact
    assert rounded == pytest.approx(exact, abs=0.05)
    assert rounded[-1] < 0.5 * rounded[0]


def test_int8_rounds_frozen_convolutions_or_says_that_it_has_no_effect(caplog):
    model = wide_convnet()
    model[2].requires_grad_(False)
    job = gradmill.export(model, stripes(8), loss=classify, out="job")
    exact = losses(gradmill.train(job, out="exact"))
    rounded = gradmill.train(job, out="rounded", precision="int8")
    assert rounded.result["profile"] == "int8/2" and losses(rounded)[0] != exact[0]
    assert "has no effect" not in caplog.text
    job.write_text(json.dumps(json.loads(job.read_text()) | {"profile": "int8/1"}))
    assert losses(gradmill.train(job, out="same")) == exact
    assert "int8/1 has no effect" in caplog.text


def test_an_export_in_int8_names_a_failed_measurement_and_can_be_cancelled_in_one(caplog):
    how = {"loss": classify, "out": "job", "precision": "int8"}
    job = gradmill.export(wide_convnet(), stripes(6), batch=8, **how)
    assert "could not be measured" in caplog.text and "fewer than one batch" in caplog.text
    before = (job.parent / "model.safetensors").read_bytes()
    cancel = threading.Event()

    def cancel_late(record):
        if "parameters in" in record.getMessage():
            cancel.set()
        return True

    # The dry run describes the job after it has measured.
    logging.getLogger("gradmill").addFilter(cancel_late)
    try:
        with caplog.at_level("INFO", "gradmill"), pytest.raises(gradmill.Error, match="cancel"):
            gradmill.export(wide_convnet(), stripes(8), overwrite=True, cancel=cancel, **how)
    finally:
        logging.getLogger("gradmill").removeFilter(cancel_late)
    assert (job.parent / "model.safetensors").read_bytes() == before


def test_int8_keeps_the_forward_pass_in_f32_where_it_would_spoil_the_gradient(caplog):
    # The inputs have a large offset, which the bias removes again.
    model = nn.Sequential(nn.Conv2d(40, 40, 3), nn.Flatten())
    with torch.no_grad():
        model[0].bias -= 300 * model[0].weight.sum((1, 2, 3))
    rows = [(300 + torch.randn(40, 3, 3), at) for at in range(8)]
    job = gradmill.export(model, rows, loss=classify, out="job", precision="int8")
    assert json.loads(job.read_text())["f32_forward"] is True
    assert "only its backward pass is in int8" in caplog.text
    assert gradmill.dry_run(job, f32_forward=False)["needs_f32_forward"]
    caplog.clear()
    with caplog.at_level("INFO", "gradmill"):
        mixed = losses(gradmill.train(job, out="mixed"))
    assert "int8: only the backward pass" in caplog.text
    assert "changes the gradient" not in caplog.text
    exact = losses(gradmill.train(job, out="exact", precision="f32"))
    assert mixed[0] == exact[0] and mixed != exact
    assert gradmill.train(job, out="halves", precision="bf16").result["profile"] == "tensor24/2"


@pytest.mark.parametrize("precision", ["bf16", "int8"])
def test_a_transposed_product_of_a_frozen_layer_trains_in_a_lower_precision(precision):
    def loss(model, x, y):
        return (model(x).T.flatten() - y.T.flatten()).square().mean()

    model = nn.Sequential(nn.Linear(64, 64), *(nn.Linear(64, 64, bias=False) for _ in range(2)))
    model[1:].requires_grad_(False)
    rows = [(torch.randn(64), torch.randn(64)) for _ in range(8)]
    job = gradmill.export(model, rows, loss=loss, out="job")
    exact = losses(gradmill.train(job, out="exact", lr=0.01))
    rounded = losses(gradmill.train(job, out="rounded", lr=0.01, precision=precision))
    assert rounded != exact
    assert rounded == pytest.approx(exact, rel=0.02)


def centred(x):
    """Centres values near 20000 in four ways, each of which rounding to bf16 would ruin."""
    pooled = F.interpolate(F.avg_pool2d(x, 2), scale_factor=2)
    chosen = x[:, [1, 0]]
    return [
        x - x.mean(2, keepdim=True),
        x - pooled,
        (x.mT.flatten(2) - 20000).view_as(x),
        x - chosen,
    ]


def test_bf16_rounds_only_the_products_of_the_model():
    def loss(model, x):
        parts = centred(x + model.bias.view(2, 1, 1))
        return sum(F.linear(part, model.weight).square().mean() for part in parts)

    model, rows = nn.Linear(4, 2), [(20000 + 8 * torch.randn(2, 4, 4),) for _ in range(4)]
    job = gradmill.export(model, rows, loss=loss, out="job")
    exact = losses(gradmill.train(job, out="exact"))
    assert [node[0] for node in graph_of_job()["nodes"]].count("matmul") == len(
        centred(rows[0][0][None])
    )
    rounded = losses(gradmill.train(job, out="rounded", precision="bf16"))
    assert rounded == pytest.approx(exact, rel=0.01)


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("up", ["bilinear", "transposed"])
def test_a_broker_gives_the_weights_of_local_training(up):
    model, rows = handwritten.UNet(up=up), handwritten.shapes(8)
    job = gradmill.export(model, rows, loss=handwritten.pixel_loss, out="job")
    has_one_hash(job)


@pytest.mark.usefixtures("broker")
def test_a_broker_combines_statistics_and_draws_as_local_training_does():
    def loss(model, image, mask):
        return handwritten.pixel_loss(model, image + torch.randn(image.shape), mask)

    model, rows = handwritten.UNet(norm=nn.BatchNorm2d), handwritten.shapes(12)
    job = gradmill.export(model, rows, loss=loss, out="job")
    has_one_hash(job_change(job, steps=20, shards=3)).load_into(model)
    assert {int(x) for name, x in model.named_buffers() if "tracked" in name} == {20}


def test_a_precision_that_does_not_exist_is_refused():
    with pytest.raises(gradmill.InputError, match="precision: expected"):
        gradmill.export(nn.Linear(1, 1), [torch.ones(1)], out="job", precision="fp16")
    assert not pathlib.Path("job").exists()

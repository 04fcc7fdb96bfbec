"""Compares training with PyTorch's, for every rule that exports a PyTorch operation and for small
random models of the supported classes.
"""

import itertools
import json
import math
import pathlib

import gradmill
import peft
import pytest
import timm
import torch
import torch.nn.functional as F
import transformers
from conftest import graph_of_job, operations_of_job, ours_at
from gradmill._torch import rules, translate
from torch import nn

SMALL = {"hidden_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2, "num_labels": 5}
TEXT = {**SMALL, "intermediate_size": 24, "vocab_size": 50, "initializer_range": 0.3}


def texts(labels, count=4, length=7):
    rows = []
    for at in range(count):
        mask = (torch.arange(length) < length - at).long()
        ids = torch.where(mask == 1, torch.randint(3, 50, [length]), 1)
        rows.append({"input_ids": ids, "attention_mask": mask, "labels": labels(ids, mask)})
    return rows


def one_class(ids, mask):
    return ids[0] % 5


def token_classes(ids, mask):
    return torch.where(mask == 1, ids % 5, -100)


def bert(head=transformers.BertForSequenceClassification, **changes):
    return head(transformers.BertConfig(**{**TEXT, **changes}))


def checkpointing():
    model = bert()
    model.activation_checkpointing_enable()
    return model


TEXT_MODELS = {
    "bert with checkpointing": (checkpointing, one_class),
    "bert": (bert, one_class),
    "bert tagger": (lambda: bert(transformers.BertForTokenClassification), token_classes),
    "bert with tied weights": (lambda: bert(transformers.BertForMaskedLM), token_classes),
    "bert regressor": (lambda: bert(num_labels=1), lambda ids, _: ids[0] / 50),
    "bert with several labels": (bert, lambda ids, _: (ids[:5] % 2).float()),
    "lora": (
        lambda: peft.get_peft_model(bert(), peft.LoraConfig(task_type="SEQ_CLS", lora_dropout=0.1)),
        one_class,
    ),
    "lora with checkpointing": (
        lambda: peft.get_peft_model(checkpointing(), peft.LoraConfig(task_type="SEQ_CLS")),
        one_class,
    ),
    "roberta": (
        lambda: transformers.RobertaForSequenceClassification(transformers.RobertaConfig(**TEXT)),
        one_class,
    ),
    "distilbert": (
        lambda: transformers.DistilBertForSequenceClassification(
            transformers.DistilBertConfig(hidden_dim=24, **TEXT)
        ),
        one_class,
    ),
    "gpt2": (
        lambda: transformers.GPT2LMHeadModel(
            transformers.GPT2Config(use_cache=False, bos_token_id=0, eos_token_id=0, **TEXT)
        ),
        token_classes,
    ),
}


@pytest.mark.parametrize("name", TEXT_MODELS)
def test_text_models(name, trains_like_pytorch):
    make, labels = TEXT_MODELS[name]
    trains_like_pytorch(make(), texts(labels), shards=2)
    assert not operations_of_job() & {"permute", "softmax"}


def test_sentence_embeddings_with_a_contrastive_loss(trains_like_pytorch, caplog):
    def loss(model, input_ids, attention_mask, labels):
        def embed(ids):
            hidden = model(input_ids=ids, attention_mask=attention_mask).last_hidden_state
            mask = attention_mask.unsqueeze(-1).expand(hidden.shape).float()
            return F.normalize((hidden * mask).sum(1) / mask.sum(1).clamp(min=1e-9), dim=1)

        return F.cross_entropy(embed(input_ids) @ embed(labels).T * 20, torch.arange(len(labels)))

    trains_like_pytorch(bert(transformers.BertModel), texts(lambda ids, _: ids.roll(1)), loss)
    assert "one shard at a time" in caplog.text
    # The files are small, because the attention mask is stored before it is expanded.
    assert sum(path.stat().st_size - 128 for path in pathlib.Path("job").glob("*.npy")) < 4 * 200


def test_the_last_layer_computes_only_the_token_that_is_read():
    gradmill.export(bert(), texts(one_class), out="job")
    graph = graph_of_job()
    cuts = [at for at, node in enumerate(graph["nodes"]) if node[0] == "slice_cols"]
    assert "gelu" in [node[0] for node in graph["nodes"][cuts[-1] :]]


def resnet():
    blocks = timm.models.resnet.BasicBlock, (1, 1, 1, 1)
    return timm.models.resnet.ResNet(*blocks, num_classes=5, channels=(8,) * 4, drop_path_rate=0.2)


IMAGE_MODELS = {
    "vit": lambda: transformers.ViTForImageClassification(
        transformers.ViTConfig(image_size=28, patch_size=7, intermediate_size=24, **SMALL)
    ),
    "dinov2": lambda: transformers.Dinov2ForImageClassification(
        transformers.Dinov2Config(image_size=70, patch_size=14, **SMALL)
    ),
    "resnet": lambda: transformers.ResNetForImageClassification(
        transformers.ResNetConfig(
            embedding_size=8, hidden_sizes=[8, 16], depths=[1, 1], num_labels=5
        )
    ),
    "timm's resnet": resnet,
    "timm's vit": lambda: timm.models.VisionTransformer(
        28, 7, num_classes=5, embed_dim=16, depth=1, num_heads=2
    ),
}


def image_loss(model, image, label):
    mean = torch.tensor([0.4, 0.5, 0.6]).view(3, 1, 1)
    logits = model((image / 255 - mean) / 0.25)
    logits = getattr(logits, "logits", logits)
    return F.cross_entropy(logits, label), logits


@pytest.mark.parametrize("name", IMAGE_MODELS)
def test_image_models(name, trains_like_pytorch):
    model = IMAGE_MODELS[name]()
    for module in model.modules():
        if isinstance(module, nn.BatchNorm2d):
            module.num_batches_tracked += 1
            module.running_mean.normal_(0, 0.1)
            module.running_var.uniform_(0.5, 2)
    rows = [(torch.randint(256, [3, 28, 28], dtype=torch.uint8), at) for at in range(4)]
    trains_like_pytorch(model, rows, image_loss, shards=4)
    graph = json.loads(pathlib.Path("job/graph.json").read_text())
    assert (graph["x"], graph["y"], graph["couples_samples"]) == ("u8", "u32", False)
    assert pathlib.Path("job/x.npy").stat().st_size == 128 + 4 * 3 * 28 * 28
    # A vision transformer transposes only patches and positions; its attention is one operation.
    assert [node[0] for node in graph["nodes"]].count("permute") <= 2
    assert "softmax" not in operations_of_job()


class Weights(nn.Module):
    def __init__(self):
        super().__init__()
        self.w = nn.Parameter(torch.randn(4, 6, 6))
        self.v = nn.Parameter(torch.randn(6))
        self.c = nn.Parameter(torch.randn(4))
        self.s = nn.Parameter(torch.tensor(0.7))
        self.k = nn.Parameter(torch.randn(2, 4, 3, 3) / 3)


def frozen_part(m, h):
    with torch.no_grad():
        part = h * m.v
    return part + h.tanh()


def attention(h, **options):
    q = h.transpose(1, 2)
    return F.scaled_dot_product_attention(q, q * 0.5, q.tanh(), **options).transpose(1, 2)


def single_tokens(m, x):
    """Tests moving slices earlier in the graph: through values that only they read, but not past a
    value with other readers.
    """
    shared = F.linear(x, m.w[0]).tanh()
    inner = F.layer_norm(F.linear(shared, m.w[1], m.v).relu() + shared, [6])[:, 1:4]
    return [(inner * 2).tanh()[:, 1], (shared * x)[:, -1], shared.flatten(1), (x @ x).tanh()[:, 0]]


LATER = torch.ones(4, 4, dtype=torch.bool).tril()
# Each expression gets the model `m` with its weights, and a tensor `h` of shape (batch, 4, 6, 6)
# that depends on them.
EXPRESSIONS = {
    "views": lambda m, h: [
        h.flatten(1).unflatten(1, [12, 12]).unsqueeze(1).squeeze(1).clone(),
        h.reshape(-1, 6).view_as(h).reshape_as(h).type_as(h).to(torch.float32)[:],
        h.transpose(1, 3).unflatten(1, [2, 3]).flatten(1, 2).swapaxes(1, 3).contiguous(),
    ],
    "transposes": lambda m, h: [
        h.mT,
        h.movedim(1, 3),
        h.permute(0, 2, 3, 1) * m.c,
        h[:, 0] @ m.w[0].T,
    ],
    "a transposed operand": lambda m, h: [h.mT @ h, h @ h.mT, h[:, 0] @ (m.w[0].t() @ m.w[1])],
    "products": lambda m, h: [
        *(h @ m.v, m.v @ h, h @ m.w, torch.bmm(h[:, 0], h[:, 1]), torch.mm(h[:, 0, 0], m.w[0])),
        torch.addmm(m.v, h[:, 0, 0], m.w[0]),
    ],
    "broadcasts": lambda m, h: [
        *(h * m.v, h - m.v.view(6, 1), m.c.view(4, 1, 1) - h, h / (m.s + 2), h * m.s, m.s + h),
        *(h * h[:, :, :1], h[:, :1] + h[:, :, :, :1], h.mT + m.v, h.mT * h, 2 / (h * h + 1), 1 - h),
        *(h[:, :1].expand_as(h), h[:, :1].repeat(1, 3, 2, 1), h.broadcast_to(h.shape), h * 0),
    ],
    "sums": lambda m, h: [
        *(h.sum(1), h.sum([1, 3]), h.mean([2, 3], keepdim=True), h.mT.mean(2)),
        *(h.movedim(1, 3).sum([1, 2]), h * m.w.sum(0), h * m.w.mean()),
    ],
    "slices": lambda m, h: [
        *(h[:, 1:-1], h[:, :, -1], h.mT[..., 2:], *h.chunk(4, 2), *h.split([1, 3], 1)),
        *(*h.split(3, 3), *h.unbind(1), torch.stack(h.unbind(1), 2), torch.concat([h, h.mT], 2)),
        *(torch.cat([h[:, :1]] * 10 + [h], 1), F.pad(h, [1, 2, 0, 1], value=0.5)),
    ],
    "functions": lambda m, h: [
        *(h.relu(), F.silu(h), h.sigmoid(), h.tanh(), (h / 9).exp(), F.softplus(h), F.gelu(h), -h),
        *(F.gelu(h, approximate="tanh"), F.leaky_relu(h, 0.2), h.abs(), h**3 / 9, h.square()),
        *(h.clamp(-0.5, 0.5), h.clamp_min(0.1), h.clamp_max(0.1), torch.add(h, m.v, alpha=2)),
        h.masked_fill(torch.eye(6, dtype=torch.bool), 0.5),
    ],
    "single tokens": lambda m, h: single_tokens(m, h[:, 0]),
    "in place": lambda m, h: [(h + 1).mul_(2).add_(m.v).div_(3).relu_()],
    "no gradient": lambda m, h: [h * h.detach(), frozen_part(m, h)],
    "norms": lambda m, h: [
        *(F.layer_norm(h, [6, 6], m.w[0], m.w[1]), F.layer_norm(h, [6]), F.rms_norm(h, [6], m.v)),
        *(F.group_norm(h, 2, m.c, m.c), F.normalize(h, dim=-1)),
    ],
    "convolutions": lambda m, h: [
        *(F.conv2d(h, m.k, m.c[:2], (2, 1), (1, 0)), F.conv2d(h, m.k, padding="same")),
        F.conv1d(h[:, :, 0], m.k[:, :, 0], stride=2, padding=1),
    ],
    "pooling": lambda m, h: [
        *(F.max_pool2d(h, 2), F.max_pool2d(h, 3, 2, 1), F.avg_pool2d(h, 3, 2, 1)),
        *(F.adaptive_avg_pool2d(h, 1), F.adaptive_avg_pool2d(h, (4, 1)), F.avg_pool2d(h, 8, 8, 1)),
        F.avg_pool2d(h, 3, 2, 1, count_include_pad=False),
    ],
    "interpolation": lambda m, h: [
        *(F.interpolate(h, (9, 4), mode=mode) for mode in ("nearest", "nearest-exact")),
        *(
            F.interpolate(h, (3, 8), mode=mode, antialias=aa)
            for mode in ("bilinear", "bicubic")
            for aa in (False, True)
        ),
    ],
    "attention": lambda m, h: [
        *(attention(h), attention(h, is_causal=True), attention(h, attn_mask=LATER, scale=0.3)),
        attention(h, attn_mask=torch.tensor([[0, 0, -torch.inf, 0]])),
    ],
    "constant indices": lambda m, h: [
        h[:, 0] * F.embedding(torch.tensor([3, 1, 1, 0, 5, 2]), m.w[0]),
        *(h[:, [-1]], h[:, :, torch.tensor([[4, 5], [0, 2]])], h[..., torch.arange(70) * 5 % 6]),
    ],
    "dropout": lambda m, h: [F.dropout(h, 0.3, m.training), F.dropout2d(h, 0.3, m.training)],
    "repeats and crops": lambda m, h: [
        *(F.interpolate(h, scale_factor=(2, 3)), F.avg_pool2d(h, (3, 2)), F.pad(h, [-1, 2, 1, -2])),
    ],
    "comparisons": lambda m, h: [
        *(torch.where(each, h, h.tanh()) for each in (h > m.v, h <= 0.5, ~(h.mT < 0) | (h >= 1))),
        *(each.float() * h for each in (h.relu() == 0, h.relu() != h, h.relu() >= 0)),
        *(h.masked_fill((h.relu() > 0) & (h < 1), 2), h * (h.relu() <= 0)),
    ],
    "more functions": lambda m, h: [
        *(F.logsigmoid(h), h.sigmoid().log(), F.prelu(h, m.c), F.instance_norm(h, weight=m.c)),
        *((h.square() * 10.0**power + 10.0**power).log() for power in (-30, -3, 0, 9, 30)),
        *(
            (h * 1e9).clamp(1e-3, 2e-3) * 1e3,
            h.clamp(m.v),
            h.clamp(0, torch.inf),
            h * m.s.clamp(max=0.9),
        ),
        *(torch.where(LATER[2].view(4, 1, 1), h, h.tanh()), torch.where(LATER[1, :1], 0.5, h)),
    ],
    "permutations": lambda m, h: (
        [
            h.unflatten(3, [2, 3]).permute(0, *order).flatten(1)
            for order in itertools.permutations([1, 2, 3, 4])
        ]
        + [h.transpose(0, 2).reshape(-1, 6).tanh().view(6, 4, -1, 6).transpose(0, 2)]
    ),
    "softmax": lambda m, h: [
        *(function(h, axis) for function in (F.softmax, F.log_softmax) for axis in (1, 2, -1)),
        *(h.mT.softmax(2), h.softmax(1).log(), F.normalize(h, dim=1)),
        *((h + 1e4).softmax(3), (h - 1e4).log_softmax(3)),
    ],
    "einsum": lambda m, h: [
        *(torch.einsum(each, h, m.w) for each in ("bcij,cjk->bkci", "...ij,...kj", "bcij,dik->bk")),
        *(torch.einsum("bcij->bjc", h), torch.einsum("bcij,j,c->bi", h, m.v, m.c)),
        torch.einsum("bcij,bcij->bc", h, h[:, :1]),
        torch.baddbmm(m.v, h[:, 0], h[:, 1], beta=0.5, alpha=2),
    ],
    "transposed convolutions": lambda m, h: [
        F.conv_transpose2d(h[:, :2], m.k, m.c, stride, padding, more)
        for stride, padding, more in [(1, 0, 0), (2, 1, 1), (3, 0, 2), ((4, 2), (2, 0), (1, 0))]
    ],
    "roots and powers": lambda m, h: [
        *((h.square() + 1).pow(p) for p in (0.5, -0.5, 1.5, -2, 0)),
        *((h.abs() + 1).sqrt(), (h * h + 1).rsqrt(), 2 ** h.tanh(), h.tanh() ** 7, (h * h).log1p()),
        *(h.norm(dim=1), h.norm(1, dim=(2, 3)), h.var(2), h.std((1, 3), correction=0)),
        *(
            h.sin(),
            h.cos(),
            (h * h + 1).reciprocal(),
            torch._weight_norm(m.w, m.c.view(4, 1, 1)) * h,
        ),
    ],
    "hard activations": lambda m, h: [
        *(f(h * 3) for f in (F.relu6, F.hardtanh, F.hardsigmoid, F.hardswish, F.elu, F.mish)),
        *(F.hardtanh(h.relu(), 0, 1), F.glu(h, 2), F.softplus(h, 2), h.lerp(m.v, 0.3)),
        torch.addcmul(h, h, m.v, value=0.5),
    ],
    "whole numbers": lambda m, h: [
        *(h * (h * 3).floor(), h * h.sign(), h * (h * 3).long(), h * ((h * 9).long() // 2 % 3)),
        *(h * h.relu().bool(), h * (h > 1).any(2, keepdim=True)),
    ],
    "extremes": lambda m, h: [
        *(h.amax(1), h.relu().amin((2, 3)), h.max(2).values, h.mT.min(1, keepdim=True)[0]),
        *(torch.maximum(h, m.v), torch.min(h.relu(), h.mT.relu()), h[:, 0] * m.w.max()),
        *(h[:, 0] * h.argmax(1), h[..., 0] * h.min(3).indices, h.logsumexp((1, 3))),
        (h + 1e3).logsumexp(2) - 1e3,
    ],
    "moves": lambda m, h: [
        *(h.roll(2, 1), h.roll((-1, 8), (2, 3)), h[:, ::2], h[..., 1::3, -5::2], h.flip(1, 3)),
        *(h.narrow(2, 1, 3), h.repeat_interleave(2, 2), h.tile(2), h.tril(), h.triu(1)),
        *(h.diagonal(0, 2, 3), h[:, 0] * m.v.diag(), F.pixel_shuffle(h, 2)),
        *(F.pad(h, [2, 1, 0, 3], mode) for mode in ("reflect", "replicate", "circular")),
        h.flatten(1)[:, ::3],
    ],
    "indices from the model": lambda m, h: [
        *(h.gather(1, h.argmax(1, keepdim=True)), h.gather(3, h.argmin(2)[:, :2, None])),
        *(F.embedding(h.argmax(3), m.w[0]), m.w[h.argmax(1)[:, 0], h.argmax(2)[:, 0] - 6]),
        *(
            h[torch.arange(len(h)), :, h[:, 0, 0].argmax(1)],
            h.index_select(2, torch.tensor([4, 1])),
        ),
        torch.zeros_like(h).scatter_add(3, h.argmax(1, keepdim=True).expand_as(h), h),
        h.index_add(1, torch.tensor([3, 3, 0, 1]), h.tanh()),
        h.scatter(2, h.argmax(2, keepdim=True), 0.5),
        h * F.one_hot(h.argmax(3), 6),
    ],
    "more convolutions": lambda m, h: [
        *(F.conv2d(h, m.k[:, :2], groups=2), F.conv2d(h, m.k, dilation=2, padding="same")),
        *(
            F.conv2d(h, m.k[0, :, None], m.c, 2, 1, groups=4),
            F.conv2d(h, m.k[..., :1, :1], m.c[:2]),
        ),
        F.conv1d(h[:, :, 0], m.k[:, :2, 0], dilation=2, groups=2),
        F.conv_transpose1d(h[:, :2, 0], m.k[:, :, 0], stride=2, groups=2),
    ],
    "more pooling": lambda m, h: [
        *(
            F.max_pool2d(h, 3, 2, ceil_mode=True),
            F.max_pool1d(h[:, 0], 2),
            F.avg_pool1d(h[:, 0], 4, 1),
        ),
        *(F.adaptive_avg_pool1d(h[:, 0], 1), F.adaptive_max_pool2d(h, (3, 1))),
        *(F.avg_pool2d(h, 4, 3, 1, True), F.interpolate(h[:, 0], 11, mode="linear")),
    ],
    "distances": lambda m, h: [
        *(F.pairwise_distance(h[:, 0, 0], h[:, 1, 0]), torch.cdist(h[:, 0], h[:, 1])),
        F.triplet_margin_loss(*h[:, :3, 0].unbind(1), reduction="none"),
        F.margin_ranking_loss(h[:, 0], h[:, 1], h[:, 2].sign(), margin=0.3, reduction="none"),
    ],
    "attention with other masks and shapes": lambda m, h: [
        *(
            attention(h, attn_mask=mask)
            for mask in (LATER.T, LATER.triu(1), LATER / 2, m.w[0, :4, :4])
        ),
        attention(h, attn_mask=LATER.T, dropout_p=0.5 * m.training),
        F.scaled_dot_product_attention(h[:, 0], h[:, 1], h[:, 2, :, :3]),
        F.scaled_dot_product_attention(
            h[:, :, :4], h[:, :2], h[:, 2:], is_causal=True, enable_gqa=True
        ),
    ],
}


@pytest.mark.parametrize("name", EXPRESSIONS)
def test_expressions(name, trains_like_pytorch):
    def loss(model, x):
        parts = EXPRESSIONS[name](model, x * model.w)
        # Every element gets a different weight, so that a misplaced one changes the loss.
        weights = [
            torch.arange(p[0].numel()).view(p[0].shape).add(at).cos() for at, p in enumerate(parts)
        ]
        return sum((part * weight).mean() for part, weight in zip(parts, weights))

    rows = [(torch.randn(4, 6, 6),) for _ in range(4)]
    trains_like_pytorch(Weights(), rows, loss, lr=1, shards=2, export={"batch": 3})
    assert not graph_of_job()["couples_samples"]


DRAWS = {
    "noise": lambda h: [torch.randn_like(h), torch.randn(len(h), 6), torch.rand_like(h)],
    "ranges": lambda h: [torch.empty_like(h).uniform_(-2, 3), torch.empty_like(h).normal_(1, 2)],
    "integers": lambda h: [
        torch.randint(3, 9, h.shape),
        torch.randint_like(h, 4),
        torch.randint(2, [6]),
    ],
    "masks": lambda h: [torch.bernoulli(h.sigmoid()), torch.rand(len(h), 1) < 0.5],
    "a choice": lambda h: [F.gumbel_softmax(h), torch.distributions.Normal(h, 2).rsample()],
}


@pytest.mark.parametrize("name", DRAWS)
def test_random_numbers_are_fresh_in_every_step(name, trains_like_pytorch):
    def loss(model, x):
        return sum((model(x) * each).square().mean() for each in DRAWS[name](model(x)))

    rows = [(torch.randn(4),) for _ in range(5)]
    trains_like_pytorch(nn.Linear(4, 6), rows, loss, steps=3, lr=0.005, shards=1)
    first, second = (ours_at(step, 5)[1] for step in (0, 1))
    assert first
    assert not any(torch.allclose(a, b) for a, b in zip(first, second))
    assert not graph_of_job()["couples_samples"]


@pytest.mark.parametrize("kind", [nn.LSTM, nn.GRU])
@pytest.mark.parametrize("options", [{}, {"num_layers": 2, "bidirectional": True, "bias": False}])
def test_recurrent_layers(kind, options, trains_like_pytorch):
    def loss(model, x):
        outputs, state = model(x.transpose(0, 1))
        ends = state if kind is nn.LSTM else [state]
        return sum(
            (each * torch.arange(len(each))[:, None, None].cos()).mean()
            for each in (outputs, *ends)
        )

    trains_like_pytorch(kind(3, 4, **options), [(torch.randn(5, 3),) for _ in range(4)], loss, lr=1)


FIXING = {
    "a loop": lambda z: sum(z[at].square().sum() * at for at in range(len(z))) / 9,
    "take_along_dim": lambda z: z.take_along_dim(z.argmax(1, keepdim=True), 1).mean(),
    "fill_diagonal": lambda z: (z @ z.T).fill_diagonal_(0.5).mean(),
    "a logarithm of the size": lambda z: z.square().mean() * math.log(len(z)),
}


@pytest.mark.parametrize("name", FIXING)
def test_code_that_fixes_the_batch_size_trains_at_that_size_alone(name, trains_like_pytorch):
    rows = [(torch.randn(4),) for _ in range(6)]
    trains_like_pytorch(nn.Linear(4, 3), rows, lambda m, x: FIXING[name](m(x)), fixed=True)
    with pytest.raises(gradmill.InputError, match="only for exactly 6; .* batch=3"):
        gradmill.train("job", out="other", shards=2)


def test_the_line_that_fixes_the_batch_size_is_named(caplog):
    rows, loss = [(torch.randn(4),)] * 6, lambda m, x: m(x).view(int(x.shape[0]), -1).square().mean()
    gradmill.export(nn.Linear(4, 3), rows, loss=loss, out="job")
    assert not graph_of_job()["couples_samples"]
    assert "test_rules.py:" in caplog.text
    with pytest.raises(gradmill.InputError, match="a batch of 1 needs .* fixes the batch size"):
        gradmill.export(nn.Linear(4, 3), rows, loss=loss, batch=1, out="other")


def test_a_branch_on_the_batch_size_limits_it(trains_like_pytorch):
    loss = lambda m, x: m(x).square().mean() * (2 if 4 < len(x) <= 40 else 1)
    trains_like_pytorch(nn.Linear(4, 3), [(torch.randn(4),) for _ in range(6)], loss)
    assert (graph_of_job()["samples_min"], graph_of_job()["samples_max"]) == (5, 40)


def test_a_product_is_transposed_by_swapping_its_operands(trains_like_pytorch):
    def loss(model, x):
        product = model.weight @ model.weight.tanh().T * 2
        return (product.T.flatten() * x).mean()

    trains_like_pytorch(nn.Linear(5, 3), [(torch.randn(9),) for _ in range(4)], loss)
    operations = [node[0] for node in graph_of_job()["nodes"]]
    assert (operations.count("matmul"), operations.count("permute")) == (1, 0)


def ignoring(y):
    return y.masked_fill(y == 2, -100)


def clip_loss(z, y):
    a, b = F.normalize(z[:, 0], dim=-1), F.normalize(z[:, 1], dim=-1)
    logits, labels = a @ b.T * 5, torch.arange(len(a))
    return (F.cross_entropy(logits, labels) + F.cross_entropy(logits.T, labels)) / 2


def shares(y):
    return (F.one_hot(y, 6) * 0.75 + F.one_hot(5 - y, 6) * 0.25).transpose(1, 2)


CLASSES = torch.arange(1.0, 7.0)
# Each loss function gets logits (batch, 6, 4) and labels (batch, 4). The flag says whether the loss
# couples the samples of a batch.
LOSSES = {
    "pixels": (lambda z, y: F.cross_entropy(z, ignoring(y)), False),
    "ignore_index": (lambda z, y: F.cross_entropy(z, y, ignore_index=1), False),
    "smoothing": (lambda z, y: F.cross_entropy(z, ignoring(y), label_smoothing=0.1), False),
    "each": (lambda z, y: (F.cross_entropy(z, y, reduction="none") * y).mean(), False),
    "first": (
        lambda z, y: F.cross_entropy(z[..., 0], torch.zeros(len(z), dtype=torch.long)),
        False,
    ),
    "by length": (lambda z, y: F.cross_entropy(z, y, reduction="sum") / len(z), False),
    "regression": (lambda z, y: F.mse_loss(z[:, 0], y.float()) + F.l1_loss(z[:, 1], y / 2), False),
    "binary": (
        lambda z, y: F.binary_cross_entropy_with_logits(
            z[:, 0], y / 5, pos_weight=torch.arange(4.0)
        ),
        False,
    ),
    "log_softmax": (lambda z, y: F.nll_loss(z.log_softmax(1), ignoring(y)), False),
    "logs of one's own": (lambda z, y: F.nll_loss((z.softmax(1) + 0.1).log(), ignoring(y)), False),
    "logs of another axis": (lambda z, y: F.nll_loss(z.log_softmax(2), y), False),
    "soft": (lambda z, y: F.cross_entropy(z, shares(y), CLASSES, label_smoothing=0.2), False),
    "huber": (
        lambda z, y: (
            F.huber_loss(z[:, 0], y / 4, delta=0.5)
            + sum(F.smooth_l1_loss(z[:, 1], y / 4, beta=beta) for beta in (0, 0.3, 1))
        ),
        False,
    ),
    "weighted binary": (
        lambda z, y: F.binary_cross_entropy_with_logits(z[:, 0], y / 5, CLASSES[:4]),
        False,
    ),
    "probabilities": (
        lambda z, y: F.binary_cross_entropy(z.softmax(1), shares(y), CLASSES[:4]),
        False,
    ),
    "divergence": (
        lambda z, y: (
            F.kl_div(z.log_softmax(1), shares(y), reduction="batchmean")
            + F.kl_div(z.log_softmax(1), (z / 2).softmax(1), reduction="batchmean")
            + F.kl_div(z.log_softmax(1), (z / 3).softmax(1).detach(), reduction="batchmean")
            + F.kl_div(z.log_softmax(1), z.log_softmax(2), reduction="batchmean", log_target=True)
        ),
        False,
    ),
    "cosine": (
        lambda z, y: (
            F.cosine_similarity(z, y.unsqueeze(1) - 2.0, dim=2).mean()
            + F.cosine_similarity(z, z.tanh() + 1).mean()
            + F.cosine_embedding_loss(z[:, 0], z[:, 1], y[:, 0] // 4 * 2 - 1, margin=-0.5)
        ),
        False,
    ),
    "a mean of each sample": (lambda z, y: ((z[:, 0] * y).sum(1) / y.sum(1)).mean(), False),
    "two losses": (lambda z, y: F.cross_entropy(z, y) + 0.3 * F.mse_loss(z[:, 0], y / 5), False),
    "weighted logs": (lambda z, y: F.nll_loss(z.tanh(), ignoring(y), CLASSES), True),
    "weights and smoothing": (
        lambda z, y: F.cross_entropy(z, ignoring(y), CLASSES, label_smoothing=0.1),
        True,
    ),
    "cosines of all pairs": (
        lambda z, y: (
            F.cross_entropy(
                F.cosine_similarity(z[:, None, 0], z[None, :, 1], dim=-1), torch.arange(len(z))
            )
            + (z[:, 2] * y).mean()
        ),
        True,
    ),
    "dice of the batch": (lambda z, y: (z.sigmoid() * shares(y)).sum() / z.sigmoid().sum(), True),
    "weights": (lambda z, y: F.cross_entropy(z, ignoring(y), torch.arange(1.0, 7.0)), True),
    "sum": (lambda z, y: F.cross_entropy(z, y, reduction="sum") / 9, True),
    "masked mean": (lambda z, y: (z[:, 0] * (y > 1)).sum() / (y > 1).sum(), True),
    "centred": (lambda z, y: F.cross_entropy(z - z.mean(0), y), True),
    "pairs": (lambda z, y: 1e-3 * (z[:, None] - z[None] + y[:, None] - 3).relu().mean(), True),
    "pairs without the diagonal": (
        lambda z, y: (z[:, 0] @ y.T.float()).triu(1).sum() / (len(z) * (len(z) - 1)),
        True,
    ),
    "a root of the batch size": (lambda z, y: F.cross_entropy(z, y) * len(z) ** 0.5, True),
    "places in the batch": (
        lambda z, y: (z[:, 0] * y * torch.arange(1, len(z) + 1)[:, None]).mean(),
        True,
    ),
    "an identity": (
        lambda z, y: (
            ((z[:, 0] @ y.T.float() - torch.eye(len(z))) * torch.full([1], len(z))).square().mean()
            / 999
        ),
        True,
    ),
    "data of the whole batch": (
        lambda z, y: F.mse_loss(z[:, 0], y.roll(1, 0) / y.float().std()),
        True,
    ),
    "half of the batch": (
        lambda z, y: F.cross_entropy(z[: len(z) // 2], y[-(len(z) // 2) :]),
        True,
    ),
    "the label's logit": (
        lambda z, y: z[torch.arange(len(y)), y[:, 0]].mean() + z.gather(1, y[:, None]).mean(),
        False,
    ),
    "contrastive": (lambda z, y: clip_loss(z, y) + (z[:, 2] * y).mean(), True),
}


@pytest.mark.parametrize("name", LOSSES)
def test_losses(name, trains_like_pytorch, caplog):
    function, couples = LOSSES[name]
    labels = [[0, 1, 2, 3], [2, 2, 5, 1], [4, 1, 1, 0], [5, 3, 3, 4]]
    rows = [(torch.randn(6, 4), torch.tensor(each)) for each in labels]
    loss = lambda model, x, y: function(model(x), y)
    trains_like_pytorch(
        nn.Linear(4, 4), rows, loss, shards=1 if couples else 2, export={"batch": 7}
    )
    assert graph_of_job()["couples_samples"] == couples
    assert ("one shard at a time" in caplog.text) == couples


LARGE = (
    "log_softmax",
    "soft",
    "smoothing",
    "binary",
    "huber",
    "divergence",
    "weights and smoothing",
)


@pytest.mark.parametrize("name", LARGE)
def test_losses_of_large_logits(name, trains_like_pytorch):
    """Each label's logit is both far above and far below the others, so that a naive exp would
    overflow and underflow.
    """
    function = LOSSES[name][0]
    # PyTorch's own gradient is NaN where a trainable target is 0, so this target is detached.
    if name == "divergence":
        function = lambda z, y: F.kl_div(
            z.log_softmax(1), (z / 3).softmax(1).detach() / 2 + shares(y) / 2, reduction="batchmean"
        )
    rows = [(torch.randn(6, 4) * 3000, torch.arange(4) + at % 3) for at in range(4)]
    loss = lambda model, x, y: function(model(x), y)
    trains_like_pytorch(nn.Linear(4, 4), rows, loss, steps=1, lr=1e-3)


def test_a_sigmoid_that_rounds_to_one_keeps_its_loss():
    """For the last row, PyTorch clamps the loss to 100 and gives no gradient.

    The export still succeeds, because that row is not among those that it compares with PyTorch.
    """
    model = nn.Linear(1, 1, bias=False)
    nn.init.ones_(model.weight)
    x, y = torch.tensor([[1.0], [-2], [3], [500]]), torch.tensor([[1.0], [0], [0], [0]])
    loss = lambda model, x, y: F.binary_cross_entropy(model(x).sigmoid(), y)
    run = gradmill.train(
        gradmill.export(model, list(zip(x, y)), loss=loss, batch=3, out="job"),
        out="result",
        batch=4,
    )
    assert run.history[0]["loss"] == pytest.approx(F.binary_cross_entropy_with_logits(x, y).item())


def test_probabilities_of_exactly_zero_and_one(trains_like_pytorch):
    loss = lambda model, x, y: F.binary_cross_entropy(model(x).clamp(0, 1), y)
    model = nn.Linear(1, 1)
    nn.init.ones_(model.weight), nn.init.constant_(model.bias, 0.1)
    pairs = [(-5.0, 1.0), (5.0, 0.0), (0.3, 1.0), (5.0, 1.0), (-5.0, 0.0)]
    trains_like_pytorch(model, [torch.tensor(pair).view(2, 1).unbind() for pair in pairs], loss)


def test_only_a_late_row_shows_that_a_sum_of_losses_couples_samples(caplog):
    def loss(model, x, y):
        return F.cross_entropy(model(x), y) + model(x).square().mean()

    rows = [(torch.randn(6, 4), torch.arange(4)) for _ in range(40)]
    gradmill.export(nn.Linear(4, 4), rows, loss=loss, out="job")
    assert not graph_of_job()["couples_samples"]
    rows[39][1][0] = -100
    gradmill.export(nn.Linear(4, 4), rows, loss=loss, out="job", overwrite=True)
    assert graph_of_job()["couples_samples"]
    assert "one shard at a time" in caplog.text


def test_a_masked_mean_couples_samples_although_the_compared_rows_agree():
    rows = [(torch.randn(4), torch.arange(4) <= at // 39) for at in range(40)]
    loss = lambda model, x, mask: (model(x) * mask / mask.sum()).sum()
    gradmill.export(nn.Linear(4, 4), rows, loss=loss, out="job")
    assert graph_of_job()["couples_samples"]


def test_data_that_is_left_out_may_be_infinite(trains_like_pytorch):
    loss = lambda model, x: model(torch.where(x == 0, 0, 1 / x)).square().mean()
    rows = [(torch.arange(4, dtype=torch.uint8).roll(at),) for at in range(4)]
    trains_like_pytorch(nn.Linear(4, 4), rows, loss)
    assert graph_of_job()["x"] == "u8"


def test_the_logarithm_of_tiny_and_huge_numbers():
    """The gradient of log(x * w)^2 / 2 at w = 1 is log(x), so one step of SGD reveals it.

    That checks both the logarithm's value and its derivative for every element.
    """
    x = torch.logspace(-33, 33, 5000, dtype=torch.float64).float()
    model = nn.ParameterDict({"w": nn.Parameter(torch.ones(5000))})
    loss = lambda model, x: (x * model["w"]).log().square().sum(1).mean() / 2
    job = gradmill.export(model, [(x,)] * 2, loss=loss, out="job")
    sgd = {"optimizer": {"name": "sgd", "lr": 1}, "schedule": {"name": "constant"}}
    gradmill.train(job, out="result", steps=1, clip_norm=0, **sgd).load_into(model)
    torch.testing.assert_close(1 - model["w"].detach(), x.log(), rtol=2e-5, atol=1e-6)


def test_masks_are_combined_in_the_graph(trains_like_pytorch):
    def loss(model, x, a, b):
        pairs = (a.unsqueeze(1) & ~b.unsqueeze(2)) | (a.unsqueeze(2) * b.long().unsqueeze(1) == 0)
        return model(x).expand(-1, 9, 9).masked_fill(pairs, 0.5).square().mean()

    rows = [(torch.randn(1, 2), torch.rand(9) < 0.7, torch.rand(9) < 0.7) for _ in range(4)]
    trains_like_pytorch(nn.Linear(2, 9), rows, loss, shards=2)
    assert sum(math.prod(shape) for _, _, shape in graph_of_job()["fields"]) < 9 * 9


def test_labels_that_are_changed_in_place(trains_like_pytorch):
    def loss(model, x, y):
        shifted = y.new_zeros(y.shape)
        last = shifted[:, -1]
        shifted[:, 1:] = y[:, :-1]
        shifted[:, 0] = 5
        shifted.masked_fill_(shifted == 2, 1)
        return F.cross_entropy(model(x), shifted) + F.cross_entropy(model(x)[..., 0], last)

    rows = [(torch.randn(6, 4), torch.arange(4).roll(at)) for at in range(4)]
    trains_like_pytorch(nn.Linear(4, 4), rows, loss, shards=2)


def test_bytes_as_masks_and_as_undivided_pixels(trains_like_pytorch):
    def loss(model, pixels, mask):
        hidden = model(pixels.float()).tanh() * mask.unsqueeze(-1).expand(-1, -1, 3).float()
        return (hidden.sum(1) / mask.sum(1, keepdim=True)).square().mean()

    model = nn.Linear(64, 3)
    model.weight.data /= 100
    pixels = torch.arange(256, dtype=torch.uint8).view(4, 64)
    masks = torch.tensor([[1, 1, 0, 0], [1, 0, 1, 1], [0, 0, 0, 1]], dtype=torch.uint8)
    trains_like_pytorch(model, [(pixels.roll(at), masks[at]) for at in range(3)], loss, lr=1e-5)
    assert graph_of_job()["x"] == "u8"


def test_three_types_of_data(trains_like_pytorch, caplog):
    def loss(model, image, age, label):
        return F.cross_entropy(model(torch.cat([image / 255, age.unsqueeze(1)], 1)), label)

    rows = [(torch.randint(256, [9], dtype=torch.uint8), torch.rand([]), at) for at in range(3)]
    trains_like_pytorch(nn.Linear(10, 3), rows, loss)
    assert "Bytes are stored as f32" in caplog.text


def test_names_that_the_format_does_not_allow(trains_like_pytorch):
    model = nn.ParameterDict({name: nn.Parameter(torch.randn(3)) for name in ("x", "w" * 121)})
    rows = [(torch.randn(3),) for _ in range(3)]
    trains_like_pytorch(model, rows, lambda m, x: (x * m["x"] + m["w" * 121]).square().mean())


@pytest.fixture(scope="module", autouse=True)
def every_rule_is_tested(request):
    used, apply_rule = set(), translate._apply_rule

    def noting(graph, node, *rest):
        used.add(rules.RULES.get(translate.operation_name(node.target)))
        return apply_rule(graph, node, *rest)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(translate, "_apply_rule", noting)
        yield
    if not request.config.option.keyword:
        assert not [name for name, rule in rules.RULES.items() if rule not in used]

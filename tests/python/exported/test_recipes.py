"""Holds the usual recipes to PyTorch's update, with tiny configs and Gradmill's random draws."""

import diffusers
import gradmill
import peft
import pytest
import timm
import torch
import torch.nn.functional as F
import torchvision
import transformers as hf
from conftest import graph_of_job, operations_of_job
from sentence_transformers.sentence_transformer.losses import MultipleNegativesRankingLoss
from torch import nn

SMALL = {
    "hidden_size": 16,
    "num_hidden_layers": 2,
    "num_attention_heads": 2,
    "intermediate_size": 24,
}
TEXT = {**SMALL, "vocab_size": 50, "num_labels": 5, "initializer_range": 0.3, "pad_token_id": 1}
SEQ2SEQ = {"d_model": 16, "vocab_size": 50, "pad_token_id": 1, "bos_token_id": 0, "eos_token_id": 2}
SEQ2SEQ |= {"decoder_start_token_id": 2, "init_std": 0.3}
for side in ("encoder", "decoder"):
    SEQ2SEQ |= {f"{side}_layers": 1, f"{side}_attention_heads": 2, f"{side}_ffn_dim": 24}
VISION = {**SMALL, "image_size": 16, "patch_size": 8}
LENGTHS = (9, 4, 6, 3, 7)


def texts(**columns):
    """The rows have different lengths, and no padding."""
    rows = []
    for length in LENGTHS:
        ids = torch.randint(3, 49, [length])
        more = {name: make(ids) for name, make in columns.items()}
        rows.append({"input_ids": ids, "attention_mask": torch.ones_like(ids), **more})
    return rows


def classes():
    return texts(labels=lambda ids: ids[0] % 5)


def pairs():
    return texts(other=lambda ids: ids[1:].flip(0), other_mask=lambda ids: torch.ones_like(ids[1:]))


def images(side=32):
    return [(torch.randint(256, [3, side, side], dtype=torch.uint8), at) for at in range(5)]


def points():
    return [(torch.randn(6) * torch.arange(1, 7), at % 3) for at in range(5)]


def classify(model, x, y):
    return F.cross_entropy(model(x / 255 - 0.5 if x.dtype == torch.uint8 else x), y)


class Embedder(nn.Module):
    """Takes and returns features as a SentenceTransformer does."""

    def __init__(self):
        super().__init__()
        self.encoder = hf.MPNetModel(hf.MPNetConfig(**TEXT))

    def forward(self, features):
        mask = features["attention_mask"].unsqueeze(-1).float()
        mean = (self.encoder(**features).last_hidden_state * mask).sum(1) / mask.sum(1).clamp(
            min=1e-9
        )
        return {"sentence_embedding": F.normalize(mean, dim=1)}


def features(input_ids, attention_mask, other, other_mask):
    sides = (input_ids, attention_mask), (other, other_mask)
    return [{"input_ids": ids, "attention_mask": mask} for ids, mask in sides]


def negatives(model, **row):
    a, b = (model(each)["sentence_embedding"] for each in features(**row))
    return F.cross_entropy(a @ b.T * 20, torch.arange(len(a)))


def ranking(model, **row):
    return MultipleNegativesRankingLoss(model)(features(**row), None)


def several_losses(model, x, y):
    z = model["student"](x)
    soft = model["teacher"](x).softmax(1)
    return (
        F.cross_entropy(z, y, torch.tensor([1.0, 2, 3]), label_smoothing=0.1)
        + torchvision.ops.sigmoid_focal_loss(z, F.one_hot(y, 3).float(), reduction="mean")
        + F.kl_div(z.log_softmax(1), soft, reduction="batchmean")
    )


def captions():
    return texts(pixel_values=lambda _: torch.randn(3, 16, 16))


def contrast(model, **row):
    return model(**row, return_loss=True).loss


def unet():
    blocks = {"down_block_types": ("DownBlock2D", "AttnDownBlock2D"), "layers_per_block": 1}
    blocks |= {"up_block_types": ("AttnUpBlock2D", "UpBlock2D"), "block_out_channels": (8, 16)}
    model = diffusers.UNet2DModel(8, norm_num_groups=4, **blocks)
    config = peft.LoraConfig(target_modules=["to_q", "to_v"], init_lora_weights=False)
    return peft.inject_adapter_in_model(config, model)


def denoise(model, image, _label):
    clean, steps = image / 127.5 - 1, torch.randint(0, 1000, (image.shape[0],))
    noise = torch.randn_like(clean)
    noisy = diffusers.DDPMScheduler().add_noise(clean, noise, steps)
    return F.mse_loss(model(noisy, steps).sample, noise)


def last_state(model, input_ids, attention_mask, labels):
    states = model["lstm"](model["embedding"](input_ids))[0]
    last = states[torch.arange(len(states)), attention_mask.sum(1) - 1]
    return F.cross_entropy(model["head"](last), labels)


def messages(model, nodes, edges, label):
    for layer in model[:2]:
        source, target = (edges[:, side, :, None].expand(-1, -1, 6) for side in (0, 1))
        sums = torch.zeros_like(nodes).scatter_add(1, target, nodes.gather(1, source))
        nodes = layer(nodes + sums).tanh()
    return F.cross_entropy(model[2](nodes.mean(1)), label)


def evidence(model, x, _label):
    mean, log_variance = model[0](x).chunk(2, 1)
    z = mean + torch.randn_like(mean) * (log_variance / 2).exp() if model.training else mean
    divergence = (mean**2 + log_variance.exp() - 1 - log_variance).sum(1).mean() / 2
    return F.mse_loss(model[1](z), x) + divergence


def bert(head, **changes):
    return lambda: head(hf.BertConfig(**{**TEXT, **changes}))


def small_timm(name, **options):
    return lambda: timm.create_model(name, num_classes=5, **options), images, classify


def spans():
    return texts(start_positions=lambda ids: ids[0] % 2, end_positions=lambda ids: len(ids) - 1)


def tokens():
    return texts(labels=lambda ids: ids % 5)


def answers():
    return texts(labels=lambda ids: ids[1:-1].flip(0))


CLIP = {"text_config": TEXT | {"eos_token_id": 2, "bos_token_id": 0}, "vision_config": VISION}
# Each recipe is a function that makes the model, one that makes the rows, and the loss.
RECIPES = {
    "mpnet with negatives": (Embedder, pairs, negatives),
    "mpnet with the ranking loss": (Embedder, pairs, ranking),
    "xlm-r for entities": (
        lambda: hf.XLMRobertaForTokenClassification(hf.XLMRobertaConfig(**TEXT)),
        tokens,
        None,
    ),
    "bert for spans": (bert(hf.BertForQuestionAnswering, num_labels=2), spans, None),
    "bert for masked words": (bert(hf.BertForMaskedLM), tokens, None),
    "bert for several labels": (
        bert(hf.BertForSequenceClassification),
        lambda: texts(labels=lambda _: torch.rand(5).round()),
        None,
    ),
    "bert for regression": (
        bert(hf.BertForSequenceClassification, num_labels=1),
        lambda: texts(labels=lambda ids: ids[0] / 50),
        None,
    ),
    "bart": (lambda: hf.BartForConditionalGeneration(hf.BartConfig(**SEQ2SEQ)), answers, None),
    "whisper": (
        lambda: hf.WhisperForConditionalGeneration(
            hf.WhisperConfig(**SEQ2SEQ, num_mel_bins=4, max_source_positions=6)
        ),
        lambda: [
            {"input_features": torch.randn(4, 12), "labels": row["labels"]} for row in answers()
        ],
        None,
    ),
    "gpt-2": (lambda: hf.GPT2LMHeadModel(hf.GPT2Config(**TEXT, use_cache=False)), tokens, None),
    "vit": small_timm("test_vit", img_size=32, depth=2, drop_path_rate=0.1),
    "several losses": (
        lambda: nn.ModuleDict(
            {"student": nn.Linear(6, 3), "teacher": nn.Linear(6, 3).requires_grad_(False)}
        ),
        points,
        several_losses,
    ),
    "resnet": small_timm("test_resnet", zero_init_last=False),
    "densenet": (
        lambda: torchvision.models.DenseNet(4, (2, 2), 8, num_classes=5),
        images,
        classify,
    ),
    "tabular": (
        lambda: nn.Sequential(
            nn.BatchNorm1d(6), nn.Linear(6, 8), nn.BatchNorm1d(8), nn.ReLU(), nn.Linear(8, 3)
        ),
        points,
        classify,
    ),
    "deberta-v3": (
        lambda: hf.DebertaV2ForSequenceClassification(
            hf.DebertaV2Config(
                **TEXT,
                pooler_hidden_size=16,
                relative_attention=True,
                position_buckets=4,
                pos_att_type=["p2c", "c2p"],
                share_att_key=True,
                norm_rel_ebd="layer_norm",
                position_biased_input=False,
            )
        ),
        classes,
        None,
    ),
    "t5": (
        lambda: hf.T5ForConditionalGeneration(
            hf.T5Config(
                vocab_size=50,
                d_model=16,
                d_kv=8,
                d_ff=24,
                num_layers=2,
                num_heads=2,
                pad_token_id=1,
                decoder_start_token_id=1,
            )
        ),
        answers,
        None,
    ),
    "llama": (lambda: hf.LlamaForSequenceClassification(hf.LlamaConfig(**TEXT)), classes, None),
    "clip": (lambda: hf.CLIPModel(hf.CLIPConfig(**CLIP, projection_dim=8)), captions, contrast),
    "siglip": (lambda: hf.SiglipModel(hf.SiglipConfig(**CLIP)), captions, contrast),
    "convnext": small_timm("test_convnext", ls_init_value=0.5),
    "efficientnet": small_timm("test_efficientnet"),
    "mobilenetv3": (
        lambda: timm.create_model("mobilenetv3_small_050", num_classes=5),
        lambda: images(64),
        classify,
    ),
    "swin": (
        lambda: hf.SwinForImageClassification(
            hf.SwinConfig(
                image_size=16,
                patch_size=2,
                embed_dim=8,
                depths=[2, 2],
                num_heads=[2, 2],
                window_size=2,
                drop_path_rate=0.4,
                num_labels=5,
                initializer_range=0.3,
            )
        ),
        lambda: [{"pixel_values": x / 255, "labels": y} for x, y in images(16)],
        None,
    ),
    "diffusion with lora": (unet, lambda: images(8), denoise),
    "lstm": (
        lambda: nn.ModuleDict(
            {
                "embedding": nn.Embedding(50, 6),
                "lstm": nn.LSTM(6, 8, batch_first=True),
                "head": nn.Linear(8, 5),
            }
        ),
        classes,
        last_state,
    ),
    "graph network": (
        lambda: nn.Sequential(nn.Linear(6, 6), nn.Linear(6, 6), nn.Linear(6, 5)),
        lambda: [(torch.randn(7, 6), torch.randint(7, [2, 11]), at) for at in range(5)],
        messages,
    ),
    "vae": (lambda: nn.Sequential(nn.Linear(6, 4), nn.Linear(2, 6)), points, evidence),
}
READ_PADDING = ("bert for spans", "siglip")


@pytest.mark.parametrize("name", RECIPES)
def test_recipes(name, trains_like_pytorch):
    model, rows, loss = RECIPES[name]
    trains_like_pytorch(model(), rows(), loss, lr=0.01, shards=1, export={"batch": 7})
    operations = [node[0] for node in graph_of_job()["nodes"]]
    if "attention_mask" in rows()[0] and name != "lstm":
        assert bool(graph_of_job()["masks"]) == (name not in READ_PADDING)
    if name in ("resnet", "densenet", "convnext", "efficientnet", "mobilenetv3"):
        assert operations.count("permute") <= 1 + ("evaluation" in graph_of_job())
    assert not operations_of_job() & {"conv2d", "max_pool2d"}


def mixup(model, x, y):
    share, order = torch.rand([]), torch.randperm(len(x))
    z = model(share * x + (1 - share) * x[order])
    return share * F.cross_entropy(z, y) + (1 - share) * F.cross_entropy(z, y[order])


def wav2vec2():
    convs = {"conv_dim": [8, 8], "conv_stride": [2, 2], "conv_kernel": [3, 3]}
    return hf.Wav2Vec2ForCTC(hf.Wav2Vec2Config(**TEXT, **convs, num_conv_pos_embeddings=4))


def detr():
    backbone = hf.ResNetConfig(embedding_size=8, hidden_sizes=[8], depths=[1], out_indices=[1])
    sizes = {
        name: value
        for name, value in SEQ2SEQ.items()
        if "token" not in name and name != "vocab_size"
    }
    return hf.DetrForObjectDetection(
        hf.DetrConfig(backbone_config=backbone, num_queries=3, **sizes)
    )


def detect(model, image, label):
    boxes = torch.tensor([[0.5, 0.5, 0.2, 0.2]])
    labels = [{"class_labels": each.view(1) % 2, "boxes": boxes} for each in label]
    return model(image / 255, labels=labels).loss


def speech():
    return [{"input_values": torch.randn(200), "labels": torch.arange(2, 6)} for _ in range(5)]


@pytest.mark.parametrize(
    ("model", "rows", "loss", "message"),
    [
        (
            lambda: nn.Linear(6, 3),
            points,
            mixup,
            r"randperm, in the loss \(.*test_recipes.py:\d+\)",
        ),
        (wav2vec2, speech, None, r"numpy.random .* in model.wav2vec2 \(.*\.py:\d+\)"),
        (detr, images, detect, r"in model\S* \(.*transformers.*\.py:\d+\)"),
    ],
)
def test_recipes_that_are_refused(model, rows, loss, message, capfd):
    with pytest.raises(gradmill.InputError, match=message):
        gradmill.export(model(), rows(), loss=loss, out="job")
    assert len(capfd.readouterr().err.splitlines()) < 10

"""Compares training of the checkpoints that docs/reference/pytorch.md lists with PyTorch's."""

import gradmill
import peft
import pytest
import sentence_transformers
import timm
import torch
import torch.nn.functional as F
import transformers
from conftest import graph_of_job, has_one_hash, job_change
from sentence_transformers.sentence_transformer.losses import MultipleNegativesRankingLoss

MINILM = "sentence-transformers/all-MiniLM-L6-v2"
TEXTS = ["Where is my card?", "I was charged twice for one payment, and want my money back.", "Hi"]
# One step is enough to compare gradients. The learning rate is high, so that rounding of the
# weights does not hide them.
ONE_STEP = {"steps": 1, "lr": 1.0}
# The error is normally about 2e-6, but some thousandths whenever rounding flips a ReLU.
RELUS = {"tolerance": 3e-2}
Classifier = transformers.AutoModelForSequenceClassification


def texts(name):
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    rows = [tokenizer(text, padding="max_length", max_length=20) for text in TEXTS]
    rows = [{**row, "labels": at} for at, row in enumerate(rows)]
    return [{column: torch.tensor(value) for column, value in row.items()} for row in rows]


def images(side):
    coarse = torch.rand(2, 3, side // 8, side // 8)
    pixels = (F.interpolate(coarse, side, mode="bilinear") * 255).to(torch.uint8)
    return list(zip(pixels, [1, 3]))


def image_loss(model, image, label):
    logits = model((image / 255 - 0.45) / 0.225)
    logits = getattr(logits, "logits", logits)
    return F.cross_entropy(logits, label), logits


def assert_same_weights(a, b):
    torch.testing.assert_close(a.state_dict(), b.state_dict(), rtol=0, atol=0)


@pytest.mark.parametrize(
    "name",
    [
        MINILM,
        "distilbert/distilbert-base-uncased",
        "google-bert/bert-base-uncased",
        "FacebookAI/roberta-base",
    ],
)
def test_text(name, trains_like_pytorch):
    trains_like_pytorch(Classifier.from_pretrained(name, num_labels=5), texts(name), **ONE_STEP)


def test_modernbert(trains_like_pytorch):
    """ModernBERT's sliding window reaches 64 tokens to each side, so the texts must be longer."""
    name = "answerdotai/ModernBERT-base"
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    options = {"padding": "max_length", "max_length": 144, "truncation": True}
    rows = [tokenizer(text, **options) for text in (TEXTS[1] * 12, TEXTS[0])]
    rows = [{**row, "labels": at} for at, row in enumerate(rows)]
    rows = [{column: torch.tensor(value) for column, value in row.items()} for row in rows]
    trains_like_pytorch(Classifier.from_pretrained(name, num_labels=5), rows, **ONE_STEP)


def test_whisper(trains_like_pytorch):
    name = "openai/whisper-tiny"
    processor = transformers.AutoProcessor.from_pretrained(name)
    rows = []
    for at, text in enumerate(TEXTS[:2]):
        sound = (torch.arange(32000) * 0.05 * (at + 1)).sin() + 0.1 * torch.randn(32000)
        features = processor.feature_extractor(sound.numpy(), sampling_rate=16000).input_features
        ids = torch.tensor(processor.tokenizer(text).input_ids)
        labels = F.pad(ids, [0, 24 - len(ids)], value=-100)
        rows.append({"input_features": torch.as_tensor(features[0]), "labels": labels})
    model = transformers.WhisperForConditionalGeneration.from_pretrained(name)
    trains_like_pytorch(model, rows, **ONE_STEP)


def test_lora(trains_like_pytorch):
    config = peft.LoraConfig(task_type="SEQ_CLS", lora_dropout=0.1)
    model = peft.get_peft_model(Classifier.from_pretrained(MINILM, num_labels=5), config)
    rows = texts(MINILM)
    # The first step moves only lora_B, and the second lora_A too.
    run = trains_like_pytorch(model, rows, steps=2, lr=0.5)
    assert (run.out / "model.safetensors").stat().st_size < 1e6

    model.save_pretrained("adapter")
    again = peft.PeftModel.from_pretrained(
        Classifier.from_pretrained(MINILM, num_labels=5), "adapter"
    )
    batch = torch.utils.data.default_collate(rows)
    torch.testing.assert_close(again.eval()(**batch).logits, model.eval()(**batch).logits)


@pytest.mark.parametrize(
    ("name", "side", "changes"),
    [
        ("facebook/dinov2-small", 56, {}),
        ("google/vit-base-patch16-224", 224, {}),
        ("microsoft/resnet-50", 64, RELUS),
    ],
)
def test_images_of_transformers(name, side, changes, trains_like_pytorch):
    kind = transformers.AutoModelForImageClassification
    model = kind.from_pretrained(name, num_labels=5, ignore_mismatched_sizes=True)
    trains_like_pytorch(model, images(side), image_loss, **ONE_STEP, **changes)
    model.save_pretrained("saved")
    assert_same_weights(kind.from_pretrained("saved"), model)


@pytest.mark.parametrize("name", ["resnet18.a1_in1k", "resnet50.a1_in1k"])
def test_images_of_timm(name, trains_like_pytorch):
    model = timm.create_model(name, pretrained=True, num_classes=5)
    trains_like_pytorch(model, images(64), image_loss, **ONE_STEP, **RELUS)


@pytest.mark.usefixtures("broker")
def test_t5_has_one_hash():
    name = "google-t5/t5-small"
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    rows = [tokenizer(f"summarize: {text}", text_target=text[:20]) for text in TEXTS * 2]
    model = transformers.AutoModelForSeq2SeqLM.from_pretrained(name)
    has_one_hash(job_change(gradmill.export(model, rows, out="job"), steps=2, shards=2))
    assert len(graph_of_job()["masks"]) == 2


@pytest.mark.usefixtures("broker")
def test_mpnet_with_the_ranking_loss_has_one_hash():
    model = sentence_transformers.SentenceTransformer("sentence-transformers/all-mpnet-base-v2")
    ranking = MultipleNegativesRankingLoss(model)

    def loss(_model, **row):
        names = "input_ids", "attention_mask"
        return ranking([{name: row[f"{side}_{name}"] for name in names} for side in "ab"], None)

    def columns(side, text):
        return {f"{side}_{name}": cell for name, cell in model.tokenizer(text).items()}

    rows = [columns("a", text) | columns("b", f"Help: {text[:12]}") for text in TEXTS]
    has_one_hash(job_change(gradmill.export(model, rows, loss=loss, out="job"), steps=2))
    assert graph_of_job()["masks"]

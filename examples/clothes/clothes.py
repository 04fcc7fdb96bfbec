"""The images and the model of docs/guides/federated-images.md."""

import gzip
from pathlib import Path

import torch
import torch.nn.functional as F
import transformers

FOLDER = Path("/usr/share/datasets/fashion-mnist")
PIXELS = 56


def images(split: str, first: int, count: int) -> torch.utils.data.TensorDataset:
    """Returns images of 28 by 28 bytes with their labels. The split is "train" or "t10k"."""

    def read(name: str, header_bytes: int) -> torch.Tensor:
        content = gzip.decompress((FOLDER / f"{split}-{name}-ubyte.gz").read_bytes())
        return torch.frombuffer(bytearray(content), dtype=torch.uint8, offset=header_bytes)

    pixels, labels = read("images-idx3", 16).view(-1, 1, 28, 28), read("labels-idx1", 8).long()
    part = slice(first, first + count)
    return torch.utils.data.TensorDataset(pixels[part], labels[part])


def site(number: int) -> torch.utils.data.TensorDataset:
    return images("train", 1000 * number, 1000)


def public() -> torch.utils.data.TensorDataset:
    return images("train", 0, 200)


def test() -> torch.utils.data.TensorDataset:
    return images("t10k", 0, 1000)


class Classifier(torch.nn.Module):  # type: ignore[misc,unused-ignore]
    """A frozen DINOv2 with a linear head. Features are standardized with the mean and the standard
    deviation of the public images' features.
    """

    def __init__(self) -> None:
        super().__init__()
        self.encoder = transformers.AutoModel.from_pretrained("facebook/dinov2-small")
        self.encoder.requires_grad_(False)
        self.head = torch.nn.Linear(768, 10, bias=False)
        torch.nn.init.zeros_(self.head.weight)
        examples = self.encode(public().tensors[0])
        self.register_buffer("mean", examples.mean(0))
        self.register_buffer("deviation", examples.std(0))

    def encode(self, image: torch.Tensor) -> torch.Tensor:
        large = F.interpolate((image / 255 - 0.45) / 0.225, size=PIXELS, mode="bilinear")
        tokens = self.encoder(large.expand(-1, 3, -1, -1)).last_hidden_state
        return torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)], 1)

    def features(self, image: torch.Tensor) -> torch.Tensor:
        return (self.encode(image) - self.mean) / self.deviation

    def forward(self, image: torch.Tensor, label: torch.Tensor) -> torch.Tensor:
        return F.cross_entropy(self.head(self.features(image)), label)

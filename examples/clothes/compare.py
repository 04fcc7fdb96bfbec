"""Prints the test accuracy of a federated result, and that of heads trained without privacy."""

import sys

import clothes
import gradmill
import torch
import torch.nn.functional as F

DECAY = 0.003


def fit(features: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    """Trains the head's weights to convergence."""
    weight = torch.zeros(10, features.shape[1], requires_grad=True)
    optimizer = torch.optim.LBFGS([weight], max_iter=200, line_search_fn="strong_wolfe")

    def loss() -> torch.Tensor:
        optimizer.zero_grad()
        value = F.cross_entropy(features @ weight.T, labels) + DECAY * weight.square().sum()
        value.backward()
        return value

    optimizer.step(loss)
    return weight.detach()


def encoded(data: torch.utils.data.TensorDataset) -> tuple[torch.Tensor, torch.Tensor]:
    images, labels = data.tensors
    return torch.cat([model.features(batch) for batch in images.split(100)]), labels


model = clothes.Classifier()
gradmill.load_into(sys.argv[1], model)
sites = [encoded(clothes.site(number)) for number in (1, 2, 3)]
heads = {
    "federated, with privacy": model.head.weight,
    "all images, without privacy": fit(*map(torch.cat, zip(*sites))),
    "one site alone, without privacy": fit(*sites[0]),
}
test_features, test_labels = encoded(clothes.test())
for name, head in heads.items():
    right = (test_features @ head.T).argmax(1) == test_labels
    print(f"{name}: {100 * right.float().mean():.1f} %")

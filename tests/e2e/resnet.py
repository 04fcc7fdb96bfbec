"""resnet.py FOLDER [published|zeros]: writes the job of a residual network on random images.

With "published" it exports timm's ResNet-18. Otherwise it writes a tiny graph of the same
operations by hand, and needs no PyTorch. With "zeros" the head of that graph starts as zeros.
"""

import json
import math
import pathlib
import random
import struct
import sys

ROWS, CLASSES = 24, 10


def export_published(folder):
    import gradmill
    import timm
    import torch

    def loss(model, image, label):
        return torch.nn.functional.cross_entropy(model((image / 255 - 0.45) / 0.225), label)

    torch.set_num_threads(1)
    model = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=CLASSES)
    images = torch.randint(256, [ROWS, 3, 64, 64], dtype=torch.uint8)
    rows = list(zip(images, torch.randint(CLASSES, [ROWS])))
    gradmill.export(model, rows, loss=loss, out=folder, progress=False)


def write_bytes(path, width, limit):
    header = str({"descr": "|u1", "fortran_order": False, "shape": (ROWS, width)}).ljust(117) + "\n"
    data = bytes(random.randrange(limit) for _ in range(ROWS * width))
    path.write_bytes(b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header.encode() + data)


def write_weights(path, parameters, zeros):
    header, data = {}, b""
    for name, shape in parameters:
        count = math.prod(shape)
        end = len(data) + 4 * count
        header[name] = {"dtype": "F32", "shape": shape, "data_offsets": [len(data), end]}
        deviation = 0 if zeros and name == "head" else 0.1
        data += struct.pack(f"<{count}f", *(random.gauss(0, deviation) for _ in range(count)))
    text = json.dumps(header).encode()
    path.write_bytes(struct.pack("<Q", len(text)) + text + data)


def write_tiny(folder, zeros):
    parameters = [
        ["stem", [8, 3, 3, 3]],
        ["bias", [8]],
        ["first", [8, 8, 3, 3]],
        ["second", [8, 8, 3, 3]],
        ["head", [CLASSES, 128]],
    ]
    # Nodes refer to values by number: the image is 5, its label 6, and the first node 7.
    nodes = [
        ["scale", [5], [1 / 255]],
        ["conv2d", [7, 0], [2, 2, 1, 1]],
        ["add_channel", [8, 1]],
        ["relu", [9]],
        ["max_pool2d", [10], [2, 2, 2, 2]],
        ["conv2d", [11, 2], [1, 1, 1, 1]],
        ["relu", [12]],
        ["conv2d", [13, 3], [1, 1, 1, 1]],
        ["add", [11, 14]],
        ["relu", [15]],
        ["reshape", [16], [], [[0, 1], 128]],
        ["matmul", [17, 4], [0, 1, 0]],
        ["cross_entropy", [18, 6]],
    ]
    graph = {"model_type": "gradmill-graph", "version": 1, "parameters": parameters}
    graph |= {"x": "u8", "y": "u32", "fields": [["image", "x", [3, 16, 16]], ["label", "y", []]]}
    folder.mkdir()
    (folder / "graph.json").write_text(json.dumps(graph | {"nodes": nodes, "loss": 19}))
    write_weights(folder / "model.safetensors", parameters, zeros)
    write_bytes(folder / "x.npy", 3 * 16 * 16, 256)
    write_bytes(folder / "y.npy", 1, CLASSES)


if __name__ == "__main__":
    if sys.argv[2:] == ["published"]:
        export_published(pathlib.Path(sys.argv[1]))
    else:
        write_tiny(pathlib.Path(sys.argv[1]), sys.argv[2:] == ["zeros"])

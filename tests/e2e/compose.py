"""Runs one service of the Compose files in docker/ without a container, but as Docker would.

compose.py ROOT DRIVER FILE,... SERVICE [health]

ROOT holds the volumes. DRIVER is the folder of the fake CUDA driver, which only a service that
reserves GPUs gets. With `health`, this runs the service's health check instead.
"""

import os
import pathlib
import shlex
import sys

import yaml

DOCKER = pathlib.Path(__file__).resolve().parents[2] / "docker"
ENTRY_POINTS = {"gradmill": ["gradmill"], "chrislusf/seaweedfs": ["weed"]}
HOME = "/home/gradmill"  # the Dockerfile's WORKDIR


def merge(base, override):
    """Merges Compose files: an override replaces values and merges mappings. Lists are not merged,
    since none occurs in two of these files.
    """
    if not isinstance(base, dict):
        assert not isinstance(base, list)
        return override
    return base | {key: merge(base.get(key), value) for key, value in override.items()}


root, driver, files, name = pathlib.Path(sys.argv[1]), *sys.argv[2:5]
project = {}
for file in files.split(","):
    project = merge(project, yaml.safe_load((DOCKER / file).read_text().replace("$$", "$")))
service = project["services"][name]

container = root / "containers" / name
(container / HOME[1:]).mkdir(parents=True, exist_ok=True)
mounts = dict(mount.split(":") for mount in service.get("volumes", []))
for volume, path in mounts.items():
    assert volume in project["volumes"], volume
    (root / volume).mkdir(exist_ok=True)
    if not (container / path[1:]).exists():
        (container / path[1:]).symlink_to(root / volume)


def inside(text):
    for path in mounts.values():
        text = text.replace(path, f"{container}{path}")
    return text


environment = {key: os.environ[key] for key in ("PATH", "OCL_ICD_VENDORS", "GRADMILL_PRIORITY")}
environment["HOME"] = f"{container}{HOME}"
environment |= {key: inside(value) for key, value in service.get("environment", {}).items()}
if "deploy" in service:
    (reservation,) = service["deploy"]["resources"]["reservations"]["devices"]
    assert reservation["driver"] == "nvidia" and "gpu" in reservation["capabilities"]
    environment["LD_LIBRARY_PATH"] = driver

if sys.argv[5:] == ["health"]:
    command = ["sh", "-c", service["healthcheck"]["test"]]
else:
    words = service["command"]
    command = service.get("entrypoint") or ENTRY_POINTS[service["image"]]
    command += shlex.split(words) if isinstance(words, str) else words
os.chdir(container / service.get("working_dir", HOME)[1:])
os.execvpe(command[0], [inside(word) for word in command], environment)

"""Runs the container command of a manifest's StatefulSet or Job, as kubelet would start it.

pod.py MANIFEST ROOT ORDINAL DRIVER

DRIVER is the folder of the fake CUDA driver, which only a pod that asks for GPUs gets. ROOT/secret
holds the secret's entries as files, and ROOT/volume is the pod's persistent volume.
"""

import os
import pathlib
import sys

import yaml

objects = {x["kind"]: x for x in yaml.safe_load_all(pathlib.Path(sys.argv[1]).read_text())}
root = pathlib.Path(sys.argv[2])
spec = (objects.get("StatefulSet") or objects["Job"])["spec"]
pod = spec["template"]["spec"]
(container,) = pod["containers"]

# The image must name a registry and a tag. Without a registry it would come from Docker Hub, and
# without a tag it would be pulled at every start.
registry, _, name = container["image"].partition("/")
assert "." in registry and ":" in name and not name.endswith(":latest"), container["image"]

# A Kubernetes Job must not count exit code 75 (preempted) as a failure, and its grace period must
# leave gradmill the time to save its state.
if "Job" in objects:
    ignored = {"action": "Ignore", "onExitCodes": {"operator": "In", "values": [75]}}
    assert ignored in spec["podFailurePolicy"]["rules"] and pod["restartPolicy"] == "Never"
    grace = container["args"][container["args"].index("--grace") + 1]
    assert int(grace.removesuffix("s")) < pod["terminationGracePeriodSeconds"]

# Of an active broker and its standby only one is ever Ready, so nothing may wait for both.
if "readinessProbe" in container:
    assert "PodDisruptionBudget" not in objects, "the standby uses the budget up: drains hang"
    assert spec.get("updateStrategy") == {"type": "OnDelete"}, "a rolling update stalls"
    assert spec["podManagementPolicy"] == "Parallel", "a standby keeps the next pod from starting"

# With fsGroup, Kubernetes gives the group access to all files on the volume at every mount.
if "fsGroup" in pod["securityContext"]:
    for path in [root / "volume", *(root / "volume").rglob("*")]:
        if not path.is_symlink():
            path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
for path in root.glob("secret/*"):
    path.chmod(pod["volumes"][0]["secret"]["defaultMode"])

environment = {"PATH": os.environ["PATH"], "HOSTNAME": f"gradmill-{sys.argv[3]}"}
if gpus := int(container.get("resources", {}).get("limits", {}).get("nvidia.com/gpu", 0)):
    environment |= {"LD_LIBRARY_PATH": sys.argv[4], "GM_FAKE_CUDA_DEVICES": str(gpus)}
environment["OCL_ICD_VENDORS"] = "/dev/null"
for variable in container["env"]:
    if "value" in variable:
        value = variable["value"].replace(container["workingDir"], str(root / "volume"))
        environment[variable["name"]] = value
        continue
    reference = variable["valueFrom"]["secretKeyRef"]
    entry = root / "secret" / reference["key"]
    if entry.exists() or not reference.get("optional"):
        environment[variable["name"]] = entry.read_text()

script = [x.replace("/market/", f"{root}/secret/") for x in container["args"]]
os.chdir(root / "volume")
os.execvpe(container["command"][0], container["command"] + script, environment)

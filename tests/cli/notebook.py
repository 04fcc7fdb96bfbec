"""Runs a notebook's only cell as Colab does: notebook.py NOTEBOOK [RELEASE]

RELEASE is a file in site/, which is served on the loopback, as is micromamba's package. Without it,
the simulated user uploads the archive in the working directory.
"""

import functools
import hashlib
import http.server
import json
import pathlib
import re
import sys
import threading
import types
import zipfile


def upload():
    return {path.name: path.read_bytes() for path in pathlib.Path().glob("*.tar.gz")}


def download(name):
    with zipfile.ZipFile(name) as archive:
        print("downloaded", archive.namelist())
        if "proof/summary.txt" in archive.namelist():
            print("zip:", archive.read("proof/summary.txt").decode().splitlines()[-1])


files = types.SimpleNamespace(upload=upload, download=download)
sys.modules["google.colab"] = types.SimpleNamespace(files=files)
(cell,) = json.loads(pathlib.Path(sys.argv[1]).read_text())["cells"]
code = "".join(cell["source"])
handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory="site")
server = http.server.HTTPServer(("127.0.0.1", 0), handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
site = f"http://127.0.0.1:{server.server_port}/"
settings = {
    "RELEASE": site + sys.argv[2] if sys.argv[2:] else "",
    "MICROMAMBA": site + "micromamba.tar.bz2",
    "MICROMAMBA_SHA256": hashlib.sha256(pathlib.Path("site/micromamba.tar.bz2").read_bytes()).hexdigest(),
}
for name, value in settings.items():
    code, count = re.subn(f"(?m)^{name} = .*", f"{name} = {value!r}", code)
    assert count == 1
exec(code, {})  # noqa: S102 - the notebook's own code

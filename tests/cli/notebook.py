"""Runs a notebook's only cell as Colab does: notebook.py NOTEBOOK [RELEASE]

RELEASE is a file in site/, which is served on the loopback. Without it, the simulated user uploads
the archive in the working directory.
"""

import functools
import http.server
import json
import pathlib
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
if sys.argv[2:]:
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory="site")
    server = http.server.HTTPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address = f"http://127.0.0.1:{server.server_port}/{sys.argv[2]}"
    code = code.replace('RELEASE = ""', f"RELEASE = {address!r}")
exec(code, {})  # noqa: S102 - the notebook's own code

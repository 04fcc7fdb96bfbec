"""Builds the manual as a site with search. `./run docs` calls this with Zensical installed.

    docs_site.py OUT

The pages are the repository's own Markdown files. They are copied with their folders, so their
links hold unchanged, together with the examples and pictures that they link to. The menu is the
manual's table of contents, so a new page needs no entry here.
"""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
CONTENTS = ROOT / "docs/README.md"
LINK = re.compile(r"\[([^\]]*)\]\(([\w./-]+)(#[\w-]*)?\)")

Menu = list[dict[str, "str | Menu"]]

SETTINGS = {
    "site_name": "Gradmill",
    "docs_dir": "pages",
    "theme": {
        "font": False,  # Web fonts would make every reader's browser contact a third party.
        "features": ["content.code.copy", "navigation.footer", "search.highlight"],
        "palette": [
            {"media": "(prefers-color-scheme: light)", "scheme": "default"},
            {"media": "(prefers-color-scheme: dark)", "scheme": "slate"},
        ],
    },
    # These give GitHub's Markdown. Zensical's defaults would also take the signs in 2^20 or
    # {"a": 1} for markup.
    "markdown_extensions": ["tables", "pymdownx.superfences", {"toc": {"permalink": True}}],
}


def name(path: pathlib.Path) -> str:
    return path.relative_to(ROOT).as_posix()


def title(path: pathlib.Path) -> str:
    heading = re.match(r"# (.*)", path.read_text("utf-8")) if path.suffix == ".md" else None
    return heading[1] if heading else path.name


def files_in(folder: pathlib.Path) -> list[pathlib.Path]:
    return sorted(path for path in folder.iterdir() if path.is_file())


def page_text(page: pathlib.Path) -> str:
    """Returns a page's Markdown. A folder without a README gets a listing, as GitHub shows one."""
    if page.exists():
        return page.read_text("utf-8")
    entries = "".join(f"- [{title(path)}]({path.name})\n" for path in files_in(page.parent))
    return f"# {name(page.parent)}\n\n{entries}"


def copy_linked(source: pathlib.Path, pages: pathlib.Path) -> None:
    """Copies a file into the folder `pages`, and with a page everything that it links to."""
    copy = pages / name(source)
    if copy.exists():
        return
    copy.parent.mkdir(parents=True, exist_ok=True)
    if source.suffix != ".md":
        shutil.copyfile(source, copy)
        return

    def follow(link: re.Match[str]) -> str:
        path = link[2]
        if (source.parent / path).is_dir():
            path = path.rstrip("/") + "/README.md"
        copy_linked((source.parent / path).resolve(), pages)
        return f"[{link[1]}]({path}{link[3] or ''})"

    copy.touch()  # Pages link to each other in cycles.
    copy.write_text(LINK.sub(follow, page_text(source)), "utf-8")


def menu_entry(link: re.Match[str]) -> dict[str, "str | Menu"]:
    path = (CONTENTS.parent / link[2]).resolve()
    if path.is_file():
        return {link[1]: name(path)}
    return {link[1]: [{title(page): name(page)} for page in files_in(path) if page.suffix == ".md"]}


def menu() -> Menu:
    """Returns a group for each section of the table of contents, with the pages that it lists."""
    introduction, *sections = CONTENTS.read_text("utf-8").split("\n## ")
    groups: Menu = [{"Gradmill": "README.md"}, {"Contents": name(CONTENTS)}]
    groups += [menu_entry(link) for link in LINK.finditer(introduction)]
    for section in sections:
        heading, _, body = section.partition("\n")
        groups.append({heading: [menu_entry(link) for link in LINK.finditer(body)]})
    return groups


def build(out: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        project = pathlib.Path(folder)
        copy_linked(ROOT / "README.md", project / "pages")
        # JSON is valid YAML, and Zensical reads the configuration of MkDocs.
        (project / "mkdocs.yml").write_text(json.dumps({**SETTINGS, "nav": menu()}))
        zensical = pathlib.Path(sys.executable).with_name("zensical")
        if subprocess.run([zensical, "build", "--strict"], cwd=project, check=False).returncode:
            sys.exit("docs_site.py: Zensical could not build the site")
        shutil.copytree(project / "site", out)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build(pathlib.Path(sys.argv[1]))

"""The site of `./run docs` has every page of the manual, finds it by search, and renders it as
GitHub does. Every link within the site leads to a file, and to a heading if it names one.

    site_check.py SITE
"""

import html.parser
import json
import pathlib
import re
import sys
import urllib.parse

site = pathlib.Path(sys.argv[1]).resolve()
faults = []
NO_PROSE = ("code", "script", "style", "h2", "h3")


class Page(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.ids, self.links, self.loads, self.prose, self.depth = set(), [], [], "", 0
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        self.ids.add(attributes.get("id"))
        self.depth += tag in NO_PROSE
        address = attributes.get("href") or attributes.get("src")
        if address:
            (self.links if tag == "a" else self.loads).append(address)

    def handle_endtag(self, tag):
        self.depth -= tag in NO_PROSE

    def handle_data(self, data):
        self.prose += "code" if self.depth else data


pages = {path: Page(path) for path in site.rglob("index.html")}
for path, page in pages.items():
    where = path.relative_to(site)
    faults += [f"{where} loads {address}" for address in page.loads if "//" in address]
    for address in page.links + page.loads:
        link = urllib.parse.urlsplit(address)
        if link.scheme:
            continue
        target = (path.parent / link.path).resolve()
        target = target / "index.html" if target.is_dir() else target
        if not target.is_file() or (link.fragment and link.fragment not in pages[target].ids):
            faults.append(f"{where} has a dead link to {address}")
    # Zensical's Markdown is stricter than GitHub's, and leaves what it cannot parse as text.
    for mark in re.findall(r"(?<=\S\n) *(?:- |1\. |\|).*|```|\*\*|\]\(", page.prose):
        faults.append(f"{where} shows Markdown as text: {mark[:60]}")

index = json.loads((site / "search.json").read_text("utf-8"))["items"]
searchable = {item["location"].partition("#")[0] for item in index}
menu = {link.removeprefix("./") for link in pages[site / "index.html"].links}
sources = [*pathlib.Path("docs").rglob("*.md"), *pathlib.Path("bench/results").glob("*.md")]
assert len(sources) > 50, "the manual was not found"
for source in sources:
    folder = source.parent if source.name == "README.md" else source.with_suffix("")
    if f"{folder}/" not in searchable:
        faults.append(f"the search does not find {source}")
    if f"{folder}/" not in menu:
        faults.append(f"the menu lacks {source}: list it in docs/README.md")

print("\n".join(faults) or f"{len(pages)} pages")
sys.exit(bool(faults))

"""Uses the status pages as a person would: page.py PROFILE BROKER-URL WORKER-URL JOB."""

import re
import sys
import time

from browser import Browser

NAMES = "[...document.querySelectorAll('td.main a')].map((link) => link.textContent)"
MARKUP = "</script><img src=x onerror=a>"


def texts(selector: str) -> str:
    return f"[...document.querySelectorAll({selector!r})].map((node) => node.textContent)"


def refresh_await(browser: Browser) -> None:
    def count() -> int:
        return sum(url.endswith("v1/summary") for url in browser.requests())
    wanted = count() + 2
    while count() < wanted:
        time.sleep(0.2)


def tables_check(browser: Browser, url: str) -> None:
    browser.open(url, 1440)
    browser.until(f"{NAMES}.length", 25)
    browser.focus("[aria-label='Next page']")
    browser.press("Enter")
    browser.until(f"{NAMES}.includes('plain')")
    assert browser.value(f"{texts('th')}.includes('Cost ({MARKUP})')")
    assert browser.value("document.querySelector('main img')") is None
    browser.focus("th.main button")
    browser.press("Enter")
    browser.until(f"{NAMES}.slice(0, 3)", ["plain", "sweep-1", "sweep-2"])
    browser.focus("tbody tr:nth-child(2) input")
    browser.press(" ")
    browser.focus("[type=search]")
    for key in "p-1":
        browser.press(key)
    browser.until(f"{NAMES}.length", 11)
    refresh_await(browser)
    assert browser.value("document.activeElement.value") == "p-1"
    assert browser.value(f"{NAMES}.slice(0, 2)") == ["sweep-1", "sweep-10"]
    assert browser.value("document.querySelectorAll('tbody :checked').length") == 1
    browser.value("getSelection().selectAllChildren(document.querySelector('td.main a'))")
    refresh_await(browser)
    assert browser.value("getSelection().toString().trim()") == "sweep-1"
    assert not any("curves" in request or "overview" in request for request in browser.requests())
    browser.focus("tbody tr:nth-child(2) input")
    browser.press(" ")
    browser.until(texts(".compare span"), ["2 selected"])
    browser.focus(".compare a")
    browser.press("Enter")
    browser.until(texts("h1"), ["Comparison of 2 jobs"])


def chart_check(browser: Browser, url: str, job: str) -> None:
    browser.open(f"{url}#/jobs/{job}", 1440)
    browser.until(texts(".axes .title"), ["Step", "Loss"])
    assert browser.value("document.querySelectorAll('.series path[d^=M]').length") == 2
    assert re.search("untrusted key vouches for|Trusted workers computed|Two keys signed", browser.value("document.body.textContent"))
    browser.focus(".chart")
    browser.press("Home")
    browser.press("ArrowRight")
    browser.until(texts(".tip strong"), ["step 1"])
    browser.mouse("mouseMoved", ".chart", 0.999)
    browser.until(texts(".tip strong"), ["step 8"])
    for kind, across in (("mousePressed", 0.45), ("mouseMoved", 0.7), ("mouseReleased", 0.7)):
        browser.mouse(kind, ".chart", across)
    browser.until("location.hash.split('?')[1]", "from=3&to=6")
    browser.focus("[data-key='Log scale']")
    browser.press("Enter")
    browser.until(texts(".axes .title"), ["Step", "Loss (log scale)"])
    browser.open(f"{url}#/jobs/{'0' * 32}", 1440)
    browser.until(texts("h1"), ["Not found"])


def doubt_check(browser: Browser, url: str, job: str) -> None:
    """Checks how the page shows a job with unverified steps, by altering the broker's replies in
    the browser.
    """
    browser.open(f"{url}#/jobs/{job}", 1440)
    browser.until(texts("h1 .badge"), ["done"])
    browser.value("""Response.prototype.json = async function () {
        return JSON.parse(await this.text(), (key, value) => key === "doubtful_steps" ? 2 : value); }""")
    browser.until(texts("h1 .badge"), ["doubtful"])
    browser.value("location.hash = '#/jobs?state=done'")
    browser.until(f"[...new Set({texts('tbody .badge')})]", ["doubtful"])


def report_check(browser: Browser, url: str) -> None:
    """Checks that a fetched result's report works as a single file, and shows no worker's label."""
    before = len(browser.requests())
    browser.open(url, 390)
    browser.until(texts("h2"), ["Loss", "Timeline", "Details"])
    browser.until("document.querySelectorAll('.lane rect').length > 0")
    browser.focus("[data-key='Log scale']")
    browser.press("Enter")
    browser.until(texts(".axes .title"), ["Step", "Loss (log scale)"])
    text = browser.value("document.body.innerText")
    assert "Duration" in text and "on average" in text and MARKUP in text, text
    assert "pod" not in text and browser.requests()[before:] == [url]
    assert browser.value("document.documentElement.scrollWidth") == 390


def main() -> None:
    profile, url, worker_url, job, report = sys.argv[1:]
    browser = Browser(profile)
    try:
        tables_check(browser, url)
        chart_check(browser, url, job)
        doubt_check(browser, url, job)
        browser.open(f"{url}#/workers?filter=pod", 1440)
        browser.until(texts("td.owner"), ["<b>pod</b>"])
        for page in ("jobs", f"jobs/{job}", "workers", "buyers", "members", "events"):
            browser.open(f"{url}#/{page}", 390, "dark")
            assert browser.value("document.documentElement.scrollWidth") == 390, page
        browser.open(worker_url, 390)
        browser.until("document.querySelectorAll('#earnings .series rect').length", 24)
        browser.until("document.querySelectorAll('#traffic .series').length", 2)
        assert browser.value("document.documentElement.scrollWidth") == 390
        origins = tuple(link.partition("?")[0] for link in (url, worker_url))
        assert all(request.startswith(origins) for request in browser.requests())
        report_check(browser, f"file://{report}")
        assert browser.problems() == [], browser.problems()
    finally:
        browser.close()


if __name__ == "__main__":
    main()

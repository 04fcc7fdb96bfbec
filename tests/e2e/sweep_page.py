"""sweep_page.py PROFILE PAGE: reads the page of test_sweep_page.sh as a user would."""

import sys

from browser import Browser


def column(number: int) -> str:
    cells = f"document.querySelectorAll('tbody td:nth-child({number})')"
    return f"[...{cells}].map((cell) => cell.textContent)"


def check(browser: Browser, url: str) -> None:
    curves = "document.querySelectorAll('.series').length"
    browser.open(url, 1300)
    browser.until(curves, 4)
    assert browser.value(column(2))[:2] == ["1", "2"]
    assert browser.value(column(4)) == ["1e-2", "1e-4", "100"]
    assert browser.value(column(5)) == ["</script><img src=x onerror=a>"] * 3
    assert browser.value(column(6)) == ["done", "done", "diverged"]
    assert browser.value("document.images.length") == 0
    browser.focus("tbody tr:last-child input")
    browser.press(" ")
    browser.until(curves, 6)
    assert browser.requests() == [url]
    browser.focus("tbody a")
    browser.press("Enter")
    browser.until("document.title.startsWith('job_lr-1e-2')")
    assert browser.problems() == [], browser.problems()


def main() -> None:
    browser = Browser(sys.argv[1])
    try:
        check(browser, f"file://{sys.argv[2]}")
    finally:
        browser.close()


if __name__ == "__main__":
    main()

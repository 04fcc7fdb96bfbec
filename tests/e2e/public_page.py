"""Opens a broker's public page as a visitor would: public_page.py PROFILE URL LINE."""

import sys

from browser import Browser


def main() -> None:
    profile, url, line = sys.argv[1:]
    browser = Browser(profile)
    try:
        for width in (1440, 320):
            browser.open(url, width)
            text = browser.value("document.body.innerText")
            for wanted in ("1,000.00 euros", "10 %", "New terms", "<img src=x onerror=a>",
                           f'gradmill service install --join "{line}"'):
                assert wanted in text, (wanted, text)
            assert browser.value("document.querySelectorAll('td.model').length") == 1
            browser.value("document.querySelector('td.model').textContent = 'W'.repeat(63)")
            assert browser.value("document.documentElement.scrollWidth") == width
        assert all(request.startswith(url) for request in browser.requests())
        assert browser.problems() == [], browser.problems()
    finally:
        browser.close()


if __name__ == "__main__":
    main()

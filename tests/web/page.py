"""page: hearsay-web with 300 members: how soon the page is there, and what it costs."""
import os
import pathlib
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("HEARSAY_BUILD", ROOT / "build/release"))
MEMBERS = 300
OPENINGS = 9
SCRAPES = 8
SECONDS = 20
APPEARS_MAX_MS = 300
WEIGHT_MAX_KB = 150
RSS_MAX_MB = 15
CPU_MAX_PERCENT = 0.5
SCRAPE_MAX_MS = 10


def median(values):
    return sorted(values)[len(values) // 2]


def open_page(browser, url):
    """(ms until 300 members are painted, KB that were carried for it)"""
    browser.open(url, 1280)
    for _ in range(200):
        found = browser.run("""
            const shown = performance.getEntriesByName("shown")[0]?.startTime;
            const files = [...performance.getEntriesByType("navigation"),
                           ...performance.getEntriesByType("resource")];
            return shown && [shown, files.filter(f => f.startTime < shown)
                .reduce((sum, f) => sum + f.transferSize, 0) / 1000]""")
        if found:
            return found
        time.sleep(0.05)
    raise RuntimeError("the page did not appear within 10 s")


def scrape_ms(site):
    time.sleep(1.1)  # what was asked for last has become too old
    began = time.monotonic()
    site.get("/metrics")
    return 1000 * (time.monotonic() - began)


def measure(case):
    from support.browser import Browser
    from support.crowd import Crowd
    from idle import cpu_seconds, rss_mb

    alpha, _ = case.network_of("alpha", "beta")
    path = pathlib.Path(case.folder) / "crowd"
    crowd = Crowd(alpha.folder / "api", path, MEMBERS)
    case.addCleanup(crowd.close)
    site = case.web(alpha, "--socket", str(path))
    browser = Browser()
    case.addCleanup(browser.close)
    openings = [open_page(browser, site.url) for _ in range(OPENINGS)]
    cpu, began = cpu_seconds(site.process.pid), time.monotonic()
    time.sleep(SECONDS)
    cpu, took = cpu_seconds(site.process.pid) - cpu, time.monotonic() - began
    return {"name": "page", "system": "hearsay", "nodes": MEMBERS,
            "appears_ms": median([ms for ms, _ in openings]), "weight_kb": openings[0][1],
            "rss_mb": rss_mb(site.process.pid), "cpu_percent": 100 * cpu / took,
            "scrape_ms": median([scrape_ms(site) for _ in range(SCRAPES)])}


def run(*_):
    os.environ.update(HEARSAYD=str(BUILD / "daemon/hearsayd"), HEARSAY=str(BUILD / "client/hearsay"),
                      HEARSAY_WEB=str(BUILD / "web/hearsay-web"))
    from support.viewed import Viewed

    rows = []

    class Measured(Viewed):
        def runTest(self):
            rows.append(measure(self))

    result = Measured().run()
    if not rows:
        raise RuntimeError((result.errors + result.failures)[0][1].splitlines()[-1])
    return rows


def targets(rows):
    row = rows[0]
    for what, value, most in (("the page appears, ms", row["appears_ms"], APPEARS_MAX_MS),
                              ("it weighs, KB", row["weight_kb"], WEIGHT_MAX_KB),
                              ("memory with one viewer, MB", row["rss_mb"], RSS_MAX_MB),
                              ("CPU with one viewer, %", row["cpu_percent"], CPU_MAX_PERCENT),
                              ("a scrape, ms", row["scrape_ms"], SCRAPE_MAX_MS)):
        yield f"{what}: {value:.1f}, at most {most}", value <= most

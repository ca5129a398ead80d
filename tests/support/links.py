"""The links and headings of Markdown documents."""
import re

from support.documents import ROOT

CODE = re.compile(r"`([^`\n]+)`")
LINKS = [re.compile(r'\]\(([^)\s]+)(?: "[^"]*")?\)'), re.compile(r"^\[[^\]]+\]: +(\S+)", re.M),
         re.compile(r'<\w+ [^>]*?\b(?:src|href)="([^"]+)"')]


def without_dumps(text):
    return re.sub(r"^```.*?^```", "", text, flags=re.M | re.S)


def anchors(text):
    """As GitHub makes them: a repeated heading gets -1, -2 and so on."""
    titles = re.findall(r"^#+ (.+)$", without_dumps(text), flags=re.M)
    slugs = [re.sub(r"[^\w -]", "", title.lower()).strip().replace(" ", "-") for title in titles]
    return {f"{slug}-{slugs[:at].count(slug)}" if slug in slugs[:at] else slug for at, slug in enumerate(slugs)}


def local_links(document):
    """Inline links, link definitions and HTML attributes, except URLs."""
    text = CODE.sub("", without_dumps((ROOT / document).read_text(encoding="utf-8")))
    return [link for form in LINKS for link in form.findall(text) if not re.match(r"\w+:", link)]

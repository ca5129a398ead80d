"""What stands in the documents, as it stands there."""
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def section(document, heading):
    """The text between that heading and the next one."""
    text = (ROOT / document).read_text(encoding="utf-8")
    # A line of a program that begins with # is no heading.
    hidden = re.sub(r"^```.*?^```", lambda block: block[0].replace("\n#", "\n\0#"), text,
                    flags=re.M | re.S)
    return re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", hidden,
                     flags=re.M | re.S)[1].replace("\0", "")


def printed(document, heading, language=""):
    """The first block of that language below that heading."""
    return re.search(rf"^```{re.escape(language)}\n(.*?)^```$", section(document, heading), flags=re.M | re.S)[1]


def blocks(document, heading=None):
    """The language and text of each block below that heading, or in the whole document."""
    text = section(document, heading) if heading else (ROOT / document).read_text(encoding="utf-8")
    return re.findall(r"^```(\w*)\n(.*?)^```$", text, flags=re.M | re.S)

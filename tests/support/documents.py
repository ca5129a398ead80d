"""What stands in the documents, as it stands there."""
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def printed(document, heading, language=""):
    """The first block of that language below that heading."""
    text = (ROOT / document).read_text(encoding="utf-8")
    # A line of a program that begins with # is no heading.
    hidden = re.sub(r"^```.*?^```", lambda block: block[0].replace("\n#", "\n\0#"), text,
                    flags=re.M | re.S)
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", hidden,
                        flags=re.M | re.S)[1].replace("\0", "")
    return re.search(rf"^```{re.escape(language)}\n(.*?)^```$", section, flags=re.M | re.S)[1]

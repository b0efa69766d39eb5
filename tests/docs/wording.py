"""Documents and help use the terms that people search for.

Code is exempt, so names of settings, fields, events and phases may be anything: Markdown's spans, blocks and link
targets, and a manual page's bold and underlined words. So are the messages that docs/troubleshooting.md quotes.
"""

import functools
import re

# What is refused, as a regular expression in which a space also matches a line break -> what to write.
TERMS = {
    r"folders?": "directory",
    r"anew": "again, or recreate",
    r"(?:un)?mend(?:s|ed|ing)?": "fix, or repair",
    r"for good": "permanently",
    r"by (?:itself|themselves)": "automatically",
    r"put(?:s|ting)? (?:it |them |everything )?back": "restore, revert, or roll back",
    r"(?:go|goes|going|went) on": "continue, resume, or keep running",
    r"rehears(?:als?|e[sd]?|ing)": "dry run",
    r"found(?:ers?|ed|s|ing)": "create the cluster, or first master",
    r"whoever": "anyone who, a user, or the caller",
    r"somebody": "a user, or a host",
    r"nobody": "no host, or no user",
    r"lies? in": "is in",
    r"proven": "verified",
    r"(?<!certificate )authorit(?:y|ies)": "CA",
    r"processors?": "CPU, or architecture",
    r"amiss": "wrong",
    r"at hand": "installed, or current",
    r"(?:is|are) told": "is reported, or is described",
    r"(?:is|are) led to": "fails over to",
    r"without the internet": "offline, or air-gapped",
}
# Not as a part of a name such as packages.folder or address-proven.
REFUSED = [(re.compile(r"(?<![\w./-])" + term.replace(" ", r"\s") + r"(?![\w/-])", re.I), instead)
           for term, instead in TERMS.items()]

BLOCK = r"^[ \t]*```.*?^[ \t]*```"
MARKDOWN = re.compile(BLOCK + r"|(?<=\n\n)(?:    [^\n]+\n)+|<!--.*?-->|`[^`]+`|\]\([^)]*\)", re.M | re.S)
MANUAL = re.compile(BLOCK + r"|(?<!\\)\*[^*]+\*|(?<![\w\\])_[^\n]+?_(?!\w)", re.M | re.S)
QUOTED = re.compile(r'"[^"]+"')


@functools.cache
def without(code, text):
    """The text with a placeholder for each match; line numbers stay the same."""
    return code.sub(lambda found: "…" + "\n" * found.group().count("\n"), text)


@functools.cache
def refused_in(prose):
    """The line, the words and the better term of each match. Cached, since `refuses` checks a tree many times."""
    prose = re.sub(r"[ \t]+", " ", re.sub(r"[ \t]*\n[ \t]*", "\n", prose))
    return sorted((prose.count("\n", 0, found.start()) + 1, " ".join(found.group().split()), instead)
                  for term, instead in REFUSED for found in term.finditer(prose))


def check_wording(where, prose, faults):
    for line, words, instead in refused_in(prose):
        faults.tell(f"{where}:{line}", f'instead of "{words}" write: {instead}')


def check_wording_of_tree(tree, faults):
    for path in [tree / "README.md", *sorted(tree.glob("docs/**/*.md")), *sorted(tree.glob("docs/man/*.scd"))]:
        where = path.relative_to(tree)
        prose = without(MANUAL if path.suffix == ".scd" else MARKDOWN, path.read_text(encoding="utf-8"))
        check_wording(where, without(QUOTED, prose) if str(where) == "docs/troubleshooting.md" else prose, faults)


def check_wording_of_help(tables, faults):
    check_wording("kpeer --help", tables.help_of(), faults)
    for command in tables.options:
        check_wording(f"kpeer {command} --help", tables.help_of(command), faults)

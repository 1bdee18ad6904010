"""An mdBook preprocessor that places each page in the site, and rewrites the links between pages to match.

The sources link to each other as a code host needs it. In the site, a folder's README is its index, and the documents
outside docs/ move into a section."""

import json
import posixpath
import re
import sys
from typing import Any

# The location in the site of each document outside docs/.
OUTSIDE = {
    "ARCHITECTURE.md": "internals/architecture.md",
    "proto/CHANGES.md": "internals/wire-compatibility.md",
    "cells/web/sdk/README.md": "building-apps/typescript-sdk.md",
}
# A code block, a code span, or the path of a relative link.
CODE_OR_LINK = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|\]\(([^):#\s]+)(?=[)#])", re.DOTALL | re.MULTILINE)
# A link to Rust code, with its path as the text. The site has no code, so only the path remains.
SOURCE_LINK = re.compile(r"\[(`[^`]+\.rs`)\]\([^):]+\.rs\)")


def location(path: str) -> str:
    """Returns the location in the site of a file, given its path from the repository root."""
    if path in OUTSIDE:
        return OUTSIDE[path]
    if not path.startswith("docs/"):
        sys.exit(f"the manual links to {path}, which is not in the site")
    return re.sub(r"README\.md$", "index.md", path.removeprefix("docs/"))


def relocate(chapter: dict[str, Any]) -> None:
    source = posixpath.normpath(f"docs/{chapter['path']}")
    chapter["path"] = location(source)

    def rewrite(found: re.Match[str]) -> str:
        if not found[1]:
            return found[0]
        target = location(posixpath.normpath(posixpath.join(posixpath.dirname(source), found[1])))
        return "](" + posixpath.relpath(target, posixpath.dirname(chapter["path"]) or ".")

    chapter["content"] = CODE_OR_LINK.sub(rewrite, SOURCE_LINK.sub(r"\1", chapter["content"]))


def relocate_all(items: list[Any]) -> None:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            relocate(item["Chapter"])
            relocate_all(item["Chapter"]["sub_items"])


# mdBook first runs `supports RENDERER`, which only has to succeed.
if __name__ == "__main__" and sys.argv[1:2] != ["supports"]:
    _context, book = json.load(sys.stdin)
    relocate_all(book["items"])
    json.dump(book, sys.stdout)

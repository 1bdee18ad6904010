"""Generates the reference pages from the binary's help and the default configuration."""

import json
import os
import pathlib
import re
import subprocess
import textwrap
import tomllib
from collections.abc import Iterator

TOP = pathlib.Path(__file__).resolve().parents[2]
DEFAULTS = (TOP / "cells/config/default.toml").read_text()
SIZE_UNITS = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10}
# The width to which help is wrapped, so that the site shows it without scrolling.
HELP_COLUMNS = 100


def escaped(text: str) -> str:
    """Escapes the characters that Markdown or a table would interpret, outside code spans."""
    return re.sub(r"`[^`]*`|([<*\[])", lambda found: "\\" * bool(found[1]) + found[0], text).replace("|", "\\|")


def wrapped(line: str) -> str:
    """Wraps a line of help, and keeps its description in its column."""
    indent = re.match(r" +\S.*? {2,}| *", line).end()
    return textwrap.fill(line, HELP_COLUMNS, subsequent_indent=" " * indent, break_on_hyphens=False).rstrip()


def commands(*words: str) -> Iterator[str]:
    """Yields a section for a command, and for each visible command below it."""
    binary = os.environ.get("WAGGLE", TOP / "target/debug/waggle")
    # The help shows the values of variables, so it gets none.
    text = subprocess.check_output([binary, *words, "--help"], text=True, env={})
    level = "##" if len(words) < 2 else "###"
    lines = "\n".join(map(wrapped, text.splitlines()))
    yield f"{level} {' '.join(['waggle', *words])}\n\n```text\n{lines}\n```\n"
    listed = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    for name in re.findall(r"^  (\S+)", listed, re.MULTILINE):
        if name != "help":
            yield from commands(*words, name)


def default(name: str) -> str:
    """Formats a setting's default as it can be typed."""
    section, key = name.split(".")
    value = tomllib.loads(DEFAULTS)[section][key]
    if isinstance(value, list):
        value = ",".join(value)
    if isinstance(value, str):
        return f"`{value}`" if value else "Empty"
    if value and ("bytes" in key or "size" in key):
        for unit, size in SIZE_UNITS.items():
            if value % size == 0:
                return f"`{value // size} {unit}`"
    return f"`{json.dumps(value)}`"


def settings() -> Iterator[str]:
    """Yields a table for each section. A setting's description is the comment above it."""
    for section, body in re.findall(r"^\[(\w+)\]\n(.*?)(?=^\[|\Z)", DEFAULTS, re.DOTALL | re.MULTILINE):
        rows, description = [], ""
        for comment, key in re.findall(r"((?:^#.*\n)*)^(\w+) =", body, re.MULTILINE):
            # Settings that follow each other without a comment share one.
            description = escaped(" ".join(re.sub(r"(?m)^#", "", comment).split())) or description
            rows.append(f"| `{section}.{key}` | {default(f'{section}.{key}')} | {description} |\n")
        yield f"## {section}\n\n| Setting | Default | Description |\n|---|---|---|\n{''.join(rows)}"


def with_defaults(page: str) -> str:
    """Fills in the `Default` column of each table in which it follows a `Setting` column."""
    lines, column = [], None
    for line in page.splitlines():
        cells = re.split(r"(?<!\\)\|", line)
        if not line.startswith("|"):
            column = None
        elif "| Setting | Default |" in line:
            column = cells.index(" Setting ")
        elif column and not line.startswith("|---"):
            defaults = dict.fromkeys(map(default, re.findall("`(.*?)`", cells[column])))
            cells[column + 1] = f" {', '.join(defaults)} "
        lines.append("|".join(cells) + "\n")
    return "".join(lines)

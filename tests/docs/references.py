"""Generates the reference pages from the binary's help and the default configuration."""

import collections
import dataclasses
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
TEXT_COLUMNS = 120
# An option that this many commands have, with the same description, is printed once.
COMMON_MIN = 10
# An argument or option in the help, with the indented or empty lines of its description.
OPTION = re.compile(r"^(?:  -\w|      --|  [<\[]).*\n(?:(?: {7}.*| *)\n)*", re.MULTILINE)


def escaped(text: str) -> str:
    """Escapes the characters that Markdown or a table would interpret, outside code spans."""
    return re.sub(r"`[^`]*`|([<*\[])", lambda found: "\\" * bool(found[1]) + found[0], text).replace("|", "\\|")


@dataclasses.dataclass
class Command:
    """The parts of a command's help."""

    name: str
    about: str
    usage: str
    # The spelling and the description of each argument and option, without `--help`.
    options: list[tuple[str, str]]
    children: list[Command]

    def walk(self) -> Iterator[Command]:
        yield self
        for child in self.children:
            yield from child.walk()


def read_help(*words: str) -> Command:
    """Reads the help of a command, and of each visible command below it."""
    binary = os.environ.get("WAGGLE", TOP / "target/debug/waggle")
    # The help shows the values of variables, so it gets none.
    text = subprocess.check_output([binary, *words, "--help"], text=True, env={})
    about, _, rest = text.partition("\nUsage: ")
    usage, _, rest = rest.partition("\n\n")

    options = []
    for entry in OPTION.findall(rest):
        spelling, _, description = re.sub(r"\s{2,}", "\t", entry.strip(), count=1).partition("\t")
        # Paragraphs and the items of a list keep their own lines.
        lines = (" ".join(line.split()) for line in re.split(r"\n *\n|\n(?= +- )", description))
        if spelling != "-h, --help":
            options.append((spelling, "\n".join(lines)))

    listed = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    children = [read_help(*words, name) for name in re.findall(r"^  (\S+)", listed, re.MULTILINE) if name != "help"]
    return Command(" ".join(["waggle", *words]), about.strip(), " ".join(usage.split()), options, children)


def help_block(usage: str, options: list[tuple[str, str]]) -> str:
    """Formats a usage line and options, with the descriptions in one column."""
    lines = textwrap.wrap(usage, HELP_COLUMNS, subsequent_indent="    ", break_on_hyphens=False)
    width = max((len(spelling) for spelling, _ in options), default=0) + 4
    for spelling, description in options:
        for line in (f"  {spelling}".ljust(width) + description.replace("\n", "\n" + " " * width)).splitlines():
            lines += textwrap.wrap(line, HELP_COLUMNS, subsequent_indent=" " * width, break_on_hyphens=False)
    return "```text\n" + "\n".join(lines) + "\n```\n"


def paragraph(text: str) -> str:
    """Wraps Markdown, but not within a code span."""
    joined = re.sub(r"`[^`]*`", lambda span: span[0].replace(" ", "\0"), " ".join(text.split()))
    return textwrap.fill(joined, TEXT_COLUMNS, break_long_words=False, break_on_hyphens=False).replace("\0", " ") + "\n"


def command_section(command: Command, options: list[tuple[str, str]]) -> str:
    level = "##" if command.name.count(" ") < 2 else "###"
    parts = [f"{level} {command.name}\n", *(paragraph(escaped(text)) for text in command.about.split("\n\n"))]
    if command.children:
        links = (f"[`{child.name.split()[-1]}`](#{child.name.replace(' ', '-')})" for child in command.children)
        parts.append(paragraph(", ".join(links)))
    if options or not command.children:
        parts.append(help_block(command.usage, options))
    return "\n".join(parts)


def commands() -> Iterator[str]:
    """Yields the common options, and then a section for each command."""
    everything = list(read_help().walk())
    counts = collections.Counter(option for command in everything for option in command.options)
    common = [option for option, count in counts.items() if count >= COMMON_MIN]
    of_groups = {option for command in everything if command.children for option in command.options}
    yield help_block("", common)
    for command in everything:
        # A common option that no group has is left out only if the usage line shows it.
        implied = [option for option in common if option in of_groups or option[0] in command.usage]
        yield command_section(command, [option for option in command.options if option not in implied])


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

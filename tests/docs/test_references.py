"""Checks that the generated parts of the manual are current. With WAGGLE_TABLE=write, it regenerates them."""

import os
import re
import tomllib
import unittest
from collections.abc import Iterable

import references
from references import TOP

# Everything after this line of a page is generated.
MARKER = "<!-- generated -->\n"


class References(unittest.TestCase):
    def assert_current(self, page: str, text: str) -> None:
        if os.environ.get("WAGGLE_TABLE") == "write":
            (TOP / page).write_text(text)
        self.assertTrue((TOP / page).read_text() == text, f"{page} is out of date: rerun with WAGGLE_TABLE=write")

    def assert_generated(self, page: str, sections: Iterable[str]) -> str:
        """Checks the generated part of a page, and returns the page."""
        introduction, _ = (TOP / page).read_text().split(MARKER)
        text = "\n".join([introduction + MARKER, *sections])
        self.assert_current(page, text)
        return text

    def test_the_command_line(self) -> None:
        text = self.assert_generated("docs/reference/cli.md", references.commands())
        self.assertTrue("### waggle admin user create\n" in text, "nested commands are missing")
        self.assertEqual(text.count("--request-timeout <"), 1, "a common option is printed once")

    def test_the_settings(self) -> None:
        text = self.assert_generated("docs/reference/settings.md", references.settings())
        names = [f"{section}.{key}" for section, keys in tomllib.loads(references.DEFAULTS).items() for key in keys]
        self.assertEqual(re.findall(r"^\| `(\S+)` \| .+ \| \S.* \|$", text, re.MULTILINE), names)

    def test_the_defaults_of_the_common_settings(self) -> None:
        page = "docs/operating/configuration.md"
        text = references.with_defaults((TOP / page).read_text())
        self.assertEqual(text.count("| Setting | Default |"), 2, "the tables of flags and of common settings")
        self.assert_current(page, text)

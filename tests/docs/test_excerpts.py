"""Checks that the code in the walk-throughs of a feature and of a command is the code of the repository."""

import pathlib
import re
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
PAGES = [TOP / "docs/internals" / name for name in ("adding-a-feature.md", "extending.md")]


def without_layout(code: str) -> str:
    return " ".join(code.split())


class Excerpts(unittest.TestCase):
    def test_each_excerpt_is_in_the_file_that_is_named_last_before_it(self) -> None:
        for page in PAGES:
            self.check_excerpts(page)

    def check_excerpts(self, page: pathlib.Path) -> None:
        blocks = re.findall(r"(.*?)^```(\w+)\n(.*?)^```$", page.read_text(), re.DOTALL | re.MULTILINE)
        excerpts = [(text, code) for text, language, code in blocks if language != "sh"]
        self.assertTrue(excerpts)
        for text, code in excerpts:
            path = re.findall(r"`([\w-]+/[\w/.-]+)`", text)[-1]
            source = without_layout((TOP / path).read_text())
            for part in map(without_layout, code.split("// ...")):
                with self.subTest(path=path):
                    self.assertTrue(part in source, f"{page.name} quotes code that {path} does not have: {part}")

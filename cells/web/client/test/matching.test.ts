// How the switcher matches names, and where an address ends.

import assert from "node:assert/strict";
import { test } from "node:test";
import { bestMatch, MATCH } from "../navigation/matching";
import { addressIn, BARE_URL } from "../text/addresses";

test("the switcher forgives one wrong, missing, extra or swapped letter", () => {
  const cases = {
    "Release Notes": MATCH.whole,
    rel: MATCH.start,
    notes: MATCH.start,
    lease: MATCH.part,
    "not rel": MATCH.part,
    relaese: MATCH.typo,
    relase: MATCH.typo,
    rellease: MATCH.typo,
    nodes: MATCH.typo,
    rex: Infinity,
    ralaese: Infinity,
  };
  for (const [typed, match] of Object.entries(cases)) assert.equal(bestMatch(["release-notes"], typed), match, typed);
});

test("an address keeps the brackets that it has opened, and a final underscore", () => {
  for (const [text = "", address = text] of [
    ["https://a.example/#(a:(b:!()),c:'d')"],
    ["https://a.example/?a=b|c&d=[1]"],
    ["https://a.example/b_"],
    ["(see https://a.example/(b)).", "https://a.example/(b)"],
    ["[https://a.example/b]", "https://a.example/b"],
    ["_see snake_case https://a.example/b_", "https://a.example/b"],
    ["_this_ https://a.example/b_", "https://a.example/b_"],
    ["|https://a.example/b|c|", "https://a.example/b"],
    ["資料はhttps://a.example/東京。確認してください", "https://a.example/東京"],
    ["資料（https://a.example/b）を確認", "https://a.example/b"],
    ["«https://a.example/b»", "https://a.example/b"],
    ["https://a.exampleを見て、次へ", "https://a.example"],
    ["http://a.example:8080에서.", "http://a.example:8080"],
    ["https://www.a茶.example/C言語"],
    ["https://a.コム"],
    ["https://...", ""],
  ]) {
    const match = text.match(BARE_URL);
    assert.equal(addressIn(match?.[0] ?? "", text, match?.index), address, text);
  }
});

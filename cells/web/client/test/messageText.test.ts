// Mentions, keywords and previews agree with the server's, whose tests read the same cases.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { containsKeyword } from "../text/keywords";
import { Page } from "./page";

const cases = JSON.parse(readFileSync("../../tests/golden/message-text.json", "utf8"));

test("every part of a message is read as the server reads it", async (t) => {
  const { app } = await Page.open(t);
  for (const message of cases.messages) {
    assert.deepEqual([...app.mentionsOf(message)].sort(), message.mentions.split(" ").filter(Boolean).sort());
    assert.equal(app.withoutReferences(app.previewOf(message)), message.preview);
    assert.equal(containsKeyword(app.keywordText(message), ["disk full"]), message["disk full"], message.text);
  }
});

test("keywords match in any spelling", () => {
  for (const [keyword, matching, other] of cases.keywords) {
    assert.deepEqual([containsKeyword(matching, [keyword]), containsKeyword(other, [keyword])], [true, false], keyword);
  }
});

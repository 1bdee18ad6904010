// Whom a typed name mentions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Page } from "./page";

const users = [
  { id: "USAM", name: "sam", real_name: "Sam Abel" },
  { id: "UYOUNG", name: "syoung", real_name: "Sam Young" },
  { id: "ULONG", name: "long", real_name: "Sam Young O'Néil" },
  { id: "ULEE1", name: "lee1", real_name: "Sam Lee" },
  { id: "ULEE2", name: "lee2", real_name: "Sam Lee" },
  { id: "UGONE", name: "gone", real_name: "Sam Gone", deleted: true },
  { id: "UTARO", name: "taro", real_name: "田中 太郎" },
  { id: "UHERE", name: "joker", real_name: "here we" },
];

test("the longest name counts, with or without spaces around it", async (t) => {
  const { app } = await Page.open(t, { users });
  for (const [typed = "", markup = typed] of [
    ["@Sam Young please approve", "<@UYOUNG> please approve"],
    ["@sam young's & @Sam Abel.", "<@UYOUNG>'s &amp; <@USAM>."],
    ["@Sam Young O’Neil?", "<@ULONG>?"],
    ["@Sam Younger, @sam\nYoung", "<@USAM> Younger, <@USAM>\nYoung"],
    ["@Sam Lee, @Sam Gone, @samuel, @sam.example, 田中@sam.example, x＠sam, `@Sam Young`"],
    ["@here we go", "<!here> we go"],
    ["確認は＠ｓａｍさんと@Sam Youngさんへ", "確認は<@USAM>さんと<@UYOUNG>さんへ"],
    ["＠田中太郎さん、@田中　太郎様", "<@UTARO>さん、<@UTARO>様"],
    ["@sam님 ที่@samครับ 见#general频道", "<@USAM>님 ที่<@USAM>ครับ 见<#CGENERAL|general>频道"],
  ]) {
    assert.equal(app.toMarkup(typed), markup);
  }
});

test("an edit keeps a mention that other words follow", async (t) => {
  const { app } = await Page.open(t, { users });
  for (const markup of ["<@USAM> Young people", "<@USAM> Abel", "<@USAM> Lee", "<@USAM>s", "请<@USAM>看"]) {
    assert.equal(app.toMarkup(app.toTyped(markup)), markup);
  }
  assert.equal(app.toTyped("<@USAM> please"), "@sam please");
});

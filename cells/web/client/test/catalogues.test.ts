// The catalogues, the choice among them, and the fallback to English.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { LANGUAGES, languageOf } from "../state/languageChoice";

const { englishTexts, problems } = await import(pathToFileURL("catalogue.mjs").href);
const read = (language: string) => JSON.parse(readFileSync(`client/locales/${language}.json`, "utf8"));

test("every language has a catalogue whose texts are used, with their placeholders and plural forms", () => {
  const files = Object.keys(LANGUAGES).map((language) => `${language}.json`);
  assert.deepEqual(readdirSync("client/locales").sort(), files.sort());
  const english = englishTexts();
  for (const language of Object.keys(LANGUAGES).filter((language) => language !== "en")) {
    const { origin, texts } = read(language);
    assert.match(origin, /^Machine-made/);
    assert.deepEqual(problems(language, texts, english), [], language);
  }
});

test("the check finds each kind of mistake", () => {
  const english = { "Hi {name}": "Hi {name}", "a bee": { one: "a bee", other: "{count} bees" } };
  const found = (language: string, texts: object): string => problems(language, texts, english).join();
  assert.match(found("de", { Bye: "Tschüs" }), /is unused/);
  assert.match(found("de", { "Hi {name}": "Hallo {Name}" }), /other placeholders/);
  assert.match(found("de", { "a bee": "eine Biene" }), /plural forms/);
  assert.match(found("de", { "a bee": { other: "{count} Bienen" } }), /lacks the form "one"/);
  assert.match(found("ja", { "a bee": { one: "{count}", other: "{count}" } }), /unknown form "one"/);
  assert.equal(found("de", { "a bee": { one: "eine Biene", other: "{count} Bienen" } }), "");
  assert.match(found("fr", { "a bee": { one: "une abeille", other: "{count} abeilles" } }), /in the form "one"/);
});

test("a browser's tag selects the nearest language", () => {
  const tags = ["de-AT", "pt-PT", "ZH", "zh-Hans-HK", "zh-TW", "zh-Hant", "it", "", null];
  assert.equal(tags.map(languageOf).join(), "de,pt-BR,zh-CN,zh-CN,,,,,");
});

test("a missing text is English, a missing form is `other`, and a value stays text", async () => {
  const texts = { "Hi {name}": "Salut {name}", "a bee": { one: "{count} abeille", other: "{count} abeilles" } };
  const requested: string[] = [];
  const globals = {
    navigator: { languages: ["it", "fr-CA"] },
    document: { documentElement: {} },
    fetch: async (path: string) => requested.push(path) && { json: () => ({ texts }) },
  };
  for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value });
  const { t, tn } = await import("../ui/i18n");
  assert.deepEqual(requested, ["/locale-fr.json"]);
  assert.equal(t("Hi {name}", { name: "{name}" }), "Salut {name}");
  assert.equal(t("Bye {name}", { name: "Ada" }), "Bye Ada");
  assert.equal(tn("a wasp", "{count} wasps", 0), "0 wasps");
  const bees = [0, 2, 1_000_000].map((count) => tn("a bee", "{count} bees", count));
  assert.deepEqual(bees, ["0 abeille", "2 abeilles", "1,000,000 abeilles"]);
});

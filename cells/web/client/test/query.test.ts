import assert from "node:assert/strict";
import { test } from "node:test";
import { filterOf, openFilter, withFilter, withHandles, withIsoDates } from "../search/query";

test("a filter changes without touching phrases and exclusions", () => {
  const query = '"sent from:home" -from:bob From:@ada tea';
  assert.equal(filterOf(query, "from"), "@ada");
  assert.equal(withFilter(query, "from", "me"), '"sent from:home" -from:bob tea from:me');
  assert.equal(withFilter("has:file", "has", ""), "");
});

test("the longest full name becomes a handle", () => {
  const people: [string, string][] = [
    ["Ada King", "king"],
    ["Ada King Noel", "noel"],
  ];
  assert.equal(withHandles("from:@ada king noel tea", people), "from:@noel tea");
  assert.equal(withHandles("Ada King from:@Ada Kingdom", people), "Ada King from:@Ada Kingdom");
});

test("only the filter at the end is completed", () => {
  assert.deepEqual(openFilter("in:a -from:@Ada L"), { before: "in:a -", name: "from", value: "@Ada L" });
  for (const query of ["in:general tea", "from:@ada ", "tea"]) assert.equal(openFilter(query), undefined);
});

test("a date is read in the order of the locale, unless only one order is possible", () => {
  const query = 'on:01/03/2027 -before:25.3.2027 after:3/25/2027 "on:01/03/2027" 01/03/2027';
  const rest = '-before:2027-03-25 after:2027-03-25 "on:01/03/2027" 01/03/2027';
  assert.equal(withIsoDates(query, "en-GB"), `on:2027-03-01 ${rest}`);
  for (const locale of ["en-US", "ja"]) assert.equal(withIsoDates(query, locale), `on:2027-01-03 ${rest}`);
});

// Dates, counts and sizes. The test script sets the locale to American English.

import assert from "node:assert/strict";
import { test } from "node:test";
import { toTs, toUs } from "../state/message";
import { dayName, fileSize, shortTime } from "../ui/format";
import { t, tn } from "../ui/i18n";

// Daylight saving time began there on 9 March 2025, so that day had 23 hours.
process.env.TZ = "America/New_York";
const us = (localTime: string): number => new Date(localTime).getTime() * 1000;

test("names days by the local calendar, also after a change of the clocks", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: new Date("2025-03-10T00:30") });
  const times = ["2025-03-10T00:00", "2025-03-09T23:59", "2025-03-09T00:00", "2025-03-08T23:59", "2024-12-31T23:59"];
  assert.deepEqual(times.map(us).map(dayName), [
    "Today",
    "Yesterday",
    "Yesterday",
    "Saturday, March 8",
    "December 31, 2024",
  ]);
  assert.equal(dayName(us("2025-03-11T00:00")), "Tuesday, March 11");
});

test("a time has a date unless it is today", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: new Date("2025-03-10T22:00") });
  assert.match(shortTime(us("2025-03-10T13:05")), /^1:05\sPM$/);
  assert.match(shortTime(us("2025-03-09T13:05")), /^Mar 9, 2025, 1:05\sPM$/);
});

test("timestamps convert to microseconds and back without rounding", () => {
  assert.equal(toUs("1741579200.000001"), 1_741_579_200_000_001);
  for (const ts of ["1741579200.999999", "1741579200.000000", "0.000042"]) assert.equal(toTs(toUs(ts)), ts);
});

test("sizes use decimal units with at most one decimal place", () => {
  assert.deepEqual([0, 999, 1000, 1540, 2_500_000, 3e9].map(fileSize), [
    "0 B",
    "999 B",
    "1 kB",
    "1.5 kB",
    "2.5 MB",
    "3 GB",
  ]);
});

test("a size that rounds up to the next unit is shown in that unit", () => {
  assert.deepEqual([999_949, 999_950, 999_999_999].map(fileSize), ["999.9 kB", "1 MB", "1 GB"]);
});

test("counts agree with their nouns", () => {
  assert.deepEqual(
    [0, 1, 1200].map((count) => tn("{count} reply", "{count} replies", count)),
    ["0 replies", "1 reply", "1,200 replies"],
  );
});

test("a value that looks like a placeholder stays text", () => {
  assert.equal(t("{a} and {b}", { a: "{b} $&", b: "x" }), "{b} $& and x");
});

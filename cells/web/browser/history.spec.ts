import type { Page } from "@playwright/test";
import { importHistory, linkTo } from "../testing/archive";
import { button, expect, list, message, say, test } from "./fixtures";

const MESSAGES = 2000;
const ROWS_MAX = 300;
const STEP_PX = 400;
/** Farther than the rows that the list has measured above its viewport. */
const LONG_STEP_PX = 900;

const numbered = (page: Page, number: number) => message(page, new RegExp(`message ${number}(?!\\d)`));

/** Scrolls in steps. Returns how far a visible message ever moved other than by a step, and the most rows seen. */
function scroll(page: Page, stepPx: number, steps: number) {
  return list(page).evaluate(
    async (scroller, [stepPx, steps]) => {
      const frame = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
      const result = { jumpPx: 0, rows: 0 };
      for (let step = 0; step < steps;) {
        const all = [...scroller.querySelectorAll("article")];
        const anchor = all.find((row) => row.getBoundingClientRect().top > (stepPx < 0 ? 100 : 550)) as HTMLElement;
        const [top, before] = [anchor.getBoundingClientRect().top, scroller.scrollTop];
        scroller.scrollTop += stepPx;
        const moved = scroller.scrollTop - before;
        if (moved) step++;
        await frame();
        await frame();
        result.jumpPx = Math.max(result.jumpPx, Math.abs(anchor.getBoundingClientRect().top + moved - top));
        result.rows = Math.max(result.rows, all.length);
      }
      return result;
    },
    [stepPx, steps] as const,
  );
}

/** Returns the text and position of each message in the viewport. The rows around it are rendered with a delay. */
const inViewport = (page: Page) =>
  list(page).evaluate((scroller) => {
    const view = scroller.getBoundingClientRect();
    return [...scroller.querySelectorAll("article")].flatMap((row) => {
      const { top, bottom } = row.getBoundingClientRect();
      const text = row.textContent.match(/message \d+/)?.[0];
      return bottom > view.top && top < view.bottom ? [{ text, top }] : [];
    });
  });

test("history loads in both directions from a permalink, without jumps", async ({ server, visit }) => {
  const channel = await importHistory(server, "chronicle", MESSAGES);
  const reader = await server.person("reader");
  await server.api(reader, "conversations.join", { channel });
  const page = await visit(linkTo(channel, 1000), { as: reader });
  await expect(numbered(page, 1000)).toHaveClass(/target/);
  await expect(numbered(page, 1000)).toBeInViewport();
  const shown = async () => (await list(page).innerText()).match(/(?<=message )\d+/g)?.map(Number) ?? [];
  for (const [direction, steps, bound] of [
    [-1, 35, 880],
    [1, 70, 1120],
  ] as const) {
    const { jumpPx, rows } = await scroll(page, direction * STEP_PX, steps);
    expect(jumpPx).toBeLessThanOrEqual(2);
    expect(rows).toBeLessThanOrEqual(ROWS_MAX);
    const numbers = await shown();
    expect(numbers).toEqual(numbers.map((_, index) => (numbers[0] ?? 0) + index));
    expect(((numbers[0] ?? 0) - bound) * direction).toBeGreaterThan(0);
  }
  await button(page, "Jump to latest").click();
  await expect(numbered(page, MESSAGES)).toBeInViewport();
  await expect(list(page).getByText("Today")).toBeVisible();

  await scroll(page, -STEP_PX, 3);
  const before = await inViewport(page);
  expect(before.length).toBeGreaterThan(3);
  await server.post(reader, channel, "Arrives while reading");
  await expect.poll(() => server.texts(reader, channel)).toContain("Arrives while reading");
  await page.evaluate(() => new Promise(requestAnimationFrame));
  expect(await inViewport(page)).toEqual(before);
  await say(page, "Sending returns to the end");
  await expect(message(page, "Sending returns to the end")).toBeInViewport();

  await page.goto(linkTo(channel, 500));
  await numbered(page, 500).focus();
  for (const key of ["PageUp", "PageUp", "PageUp", "ArrowDown"]) await page.keyboard.press(key);
  await expect(numbered(page, 471)).toBeFocused();
  await expect(numbered(page, 471)).toBeInViewport();
  await list(page).evaluate((scroller) => scroller.scrollBy(0, 3000));
  await expect(numbered(page, 472)).toHaveCount(0);
  await page.keyboard.press("ArrowDown");
  await expect(numbered(page, 472)).toBeInViewport();
  await page.keyboard.press("End");
  await expect(message(page, "Sending returns to the end")).toBeFocused();

  await page.setViewportSize({ width: 1280, height: 1400 });
  await page.goto(linkTo(channel, 1500));
  await expect(numbered(page, 1500)).toBeInViewport();
  expect((await scroll(page, -LONG_STEP_PX, 10)).jumpPx).toBeLessThanOrEqual(2);

  await page.goto(linkTo(channel, 1));
  await expect(page.getByRole("heading", { name: "Welcome to #chronicle" })).toBeInViewport();
  await page.goto("/client/C0000000404");
  await expect(page.getByRole("alert")).toContainText("does not exist");
});

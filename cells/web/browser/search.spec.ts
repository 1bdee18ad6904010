import { button, expect, team, test } from "./fixtures";

test("search highlights, sorts, pages and explains", async ({ server, visit }) => {
  const { ada, bob, name, channel } = await team(server);
  await server.post(bob, channel, "*Crème* crème");
  for (let number = 0; number < 21; number++) await server.post(bob, channel, `Some more crème for table ${number}`);
  const page = await visit(`/client/search?q=${encodeURIComponent(`creme in:${name}`)}`, { as: ada });
  const texts = page.locator("article .message-text");
  await expect(page.getByRole("status").filter({ hasText: "22 messages" })).toBeVisible();
  await expect(texts.first()).toHaveText("Some more crème for table 20");
  const marked = () => page.evaluate(() => [...(CSS.highlights.get("match") ?? [])].map(String));
  await expect.poll(marked).toEqual(Array(20).fill("crème"));
  await button(page, "Next").click();
  await expect(texts).toHaveText(["Some more crème for table 0", "Crème crème"]);
  await expect(texts.locator("strong")).toHaveText("Crème");

  const request = page.waitForRequest((request) => request.postData()?.includes("sort=score") ?? false);
  await button(page, "Most relevant").click();
  await request;
  await expect(texts).toHaveCount(20);

  for (const [query, explanation] of [
    ["creme from:nobody", 'Nobody is called "nobody".'],
    ["has:wings", "has: takes link"],
  ] as const) {
    await page.getByLabel("Search messages").fill(query);
    await page.keyboard.press("Enter");
    await expect(page.getByText(explanation)).toBeVisible();
  }
});

import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { inspectWithPhone } from "./accessibility";
import { dialog, finish } from "./administration";
import { button, composer, expect, list, message, picture, shortcut, team, test } from "./fixtures";

async function paste(page: Page, type: string, content: string): Promise<void> {
  await page.evaluate(
    ([type, content]) => {
      const fill = (event: ClipboardEvent): void => {
        event.preventDefault();
        event.clipboardData?.setData(type, content);
      };
      document.addEventListener("copy", fill, { once: true });
    },
    [type, content] as const,
  );
  await composer(page).press("Control+c");
  await page.keyboard.press("Control+v");
}

const desktopItem = (level: number, marker: string, text: string): string =>
  `<p class=MsoListParagraph style='mso-list:\nl0 level${level} lfo1'><![if !supportLists]>` +
  `<span style='mso-list:Ignore'>${marker}<span>&nbsp; </span></span><![endif]>${text}<o:p></o:p></p>\n`;
const webItem = (level: number, text: string): string =>
  `<div class="ListContainerWrapper"><ul><li data-aria-level="${level}"><p>${text}</p></li></ul></div>`;

test("keys, commands and pastes work as in Slack", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const ts = await server.post(bob, channel, "hello");
  const page = await visit(path, { as: ada });
  const last = async () => (await server.texts(bob, channel)).at(-1);
  await expect(composer(page)).toBeFocused();
  await expect(list(page).getByText("New messages")).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(list(page).getByText("New messages")).toBeHidden();
  await shortcut(message(page, "hello"), "u");
  await expect(page.getByText("Marked as unread")).toBeVisible();
  await composer(page).press("Escape");
  await expect
    .poll(async () => (await server.api(ada, "conversations.info", { channel })).channel.last_read >= ts)
    .toBe(true);

  await button(page, "Insert emoji").click();
  await expect(button(page, "tada")).toBeVisible();
  await button(page, "Dark skin").click();
  await expect(button(page, "+1")).toHaveText("👍🏿");
  await inspectWithPhone(page, "skin-tones");
  await page.keyboard.press("Escape");
  await page.keyboard.type("+:tada:\n");
  await expect(button(message(page, "hello"), "tada, 1 reaction")).toBeVisible();
  await list(page).getByText("hello").click();
  await page.keyboard.type("there :wave::skin-tone-3:\n");
  await expect(message(page, "there").locator(".message-text")).toHaveText("there 👋🏼");
  await page.keyboard.type("/shrug well\n");
  await expect(message(page, "well")).toContainText("well ¯\\_(ツ)_/¯");

  for (const [html, text] of [
    [desktopItem(1, "1.", "a") + desktopItem(2, "o", "<b>b</b>") + desktopItem(1, "2.", "c"), "1. a\n    • *b*\n2. c"],
    [webItem(1, "a") + webItem(2, "b") + webItem(3, "c"), "• a\n    • b\n        • c"],
    ["<table><tr><td><p>&nbsp;</p><td><p>Q1</p><tr><td><p>Tea</p><td></table>", "```\n|     | Q1 |\n| Tea |    |\n```"],
  ] as const) {
    await paste(page, "text/html", html);
    await page.keyboard.press("Control+Enter");
    await expect.poll(last).toBe(text);
  }
  await paste(page, "text/plain", "a line of a log\n".repeat(3000));
  await button(page, "Attach as a snippet").click();
  await page.keyboard.press("Enter");
  await expect(message(page, "snippet.txt")).toContainText("a line of a log");
});

test("media, presence and profiles", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  await expect(composer(page)).toBeFocused();
  const clip = { name: "clip.webm", mimeType: "video/webm", buffer: readFileSync("testing/clip.webm") };
  await page.locator("[type=file]").setInputFiles([await picture(page, "a.png"), await picture(page, "b.png"), clip]);
  await expect(page.locator(".uploads img").last()).toHaveJSProperty("naturalWidth", 800);
  await inspectWithPhone(page, "thumbnails");
  await button(page, "Send").click();
  await page.locator("video").press("Space");
  await expect(page.locator("video")).toHaveJSProperty("videoWidth", 32);
  await button(page, "a.png").click();
  await page.keyboard.press("ArrowRight");
  await expect(dialog(page)).toHaveAccessibleName("b.png");
  await button(page, "Previous image").click();
  await expect(dialog(page)).toHaveAccessibleName("a.png");
  await inspectWithPhone(page, "gallery");
  await page.keyboard.press("Escape");

  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Set yourself as away" }).click();
  await expect(button(page, /^Account/).getByRole("img", { name: "away" })).toBeVisible();
  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await finish(page, "Save", { Pronouns: "she/her", Phone: "+44 (0)20 7946 0000" });
  await button(list(page), "Ada").click();
  await expect(dialog(page)).toContainText("she/her");
  await expect(dialog(page).getByRole("link")).toHaveAttribute("href", "tel:+442079460000");
  await inspectWithPhone(page, "contact");
});

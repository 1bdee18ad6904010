// Copies a selection that spans several messages: each with its author and time, and without dividers or controls.

const CONTENT = ".message-main > :is(.message-text, .attachment, .removable, .files), .system > p";
const INDENT = "    ";
const CONTROLS = ".icon-button, .text-button, .edited, .file-summary small";

function element(tag: string, ...content: (Node | string)[]): HTMLElement {
  const created = document.createElement(tag);
  created.append(...content);
  return created;
}

/** Returns a copy of the part of an element that is selected. */
function selectedPart(selected: Range, whole: Element): HTMLElement {
  const range = new Range();
  range.selectNodeContents(whole);
  if (whole.contains(selected.startContainer)) range.setStart(selected.startContainer, selected.startOffset);
  if (whole.contains(selected.endContainer)) range.setEnd(selected.endContainer, selected.endOffset);

  const part = element("div", range.cloneContents());
  part.style.whiteSpace = "pre-wrap";
  for (const control of part.querySelectorAll(CONTROLS)) control.remove();
  for (const image of part.querySelectorAll("img")) image.replaceWith(image.alt);
  for (const picture of part.querySelectorAll(".picture")) picture.replaceWith(element("div", picture.textContent));
  return part;
}

function partsOf(selected: Range, article: Element): HTMLElement[] {
  const content = [...article.querySelectorAll(CONTENT)].filter((one) => selected.intersectsNode(one));
  const parts = content.map((one) => selectedPart(selected, one)).filter((part) => part.textContent.trim());

  const header = article.querySelector(".message-main > .message-header");
  if (!header || !selected.intersectsNode(header)) return parts;
  const author = header.querySelector(".author")?.textContent ?? "";
  const time = header.querySelector(".time")?.textContent ?? "";
  return [element("div", element("strong", author), ` (${time})`), ...parts];
}

/** Writes out what the browser only draws: the markers of lists and quotes. */
function addMarkers(sheet: HTMLElement): void {
  for (const paragraph of sheet.querySelectorAll("p")) paragraph.replaceWith(element("div", ...paragraph.childNodes));

  for (const list of sheet.querySelectorAll("ul, ol")) {
    let indent = "";
    for (let item = list.closest("li"); item; item = item.parentElement?.closest("li") ?? null) indent += INDENT;
    const isOrdered = list instanceof HTMLOListElement;
    for (const [index, item] of [...list.querySelectorAll<HTMLLIElement>(":scope > li")].entries())
      item.prepend(indent + (isOrdered ? `${item.value || list.start + index}. ` : "• "));
  }

  for (const quote of sheet.querySelectorAll("blockquote")) quote.textContent = shownText(quote).replace(/^/gm, "> ");
}

// biome-ignore lint/performance/useDomNodeTextContent: `textContent` joins paragraphs and list items.
const shownText = (part: HTMLElement): string => part.innerText.replace(/^\n+|\n+$/g, "");

/** Only elements in the document have the line breaks of their layout. */
function textOf(parts: HTMLElement[]): string {
  const sheet = element("div", ...parts);
  sheet.className = "visually-hidden";
  document.body.append(sheet);
  addMarkers(sheet);
  const lines = parts.map(shownText);
  sheet.remove();
  return lines.join("\n");
}

/** Leaves the copy to the browser unless the selection starts in a list and has a header or several messages. */
export function copySelectedMessages(event: ClipboardEvent): void {
  const selection = getSelection();
  const list = selection?.anchorNode?.parentElement?.closest(".message-list");
  if (!list || !selection?.rangeCount || selection.isCollapsed || event.defaultPrevented) return;

  // Firefox splits a selection at each element that cannot be selected.
  const selected = selection.getRangeAt(0).cloneRange();
  const last = selection.getRangeAt(selection.rangeCount - 1);
  selected.setEnd(last.endContainer, last.endOffset);
  if (selected.commonAncestorContainer.parentElement?.closest(".message-main")) return;

  const articles = [...list.querySelectorAll("article")].filter((one) => selected.intersectsNode(one));
  const parts = articles.flatMap((article) => partsOf(selected, article));
  if (parts.length < 2) return;

  event.preventDefault();
  event.clipboardData?.setData("text/html", parts.map((part) => part.outerHTML).join(""));
  event.clipboardData?.setData("text/plain", textOf(parts));
}

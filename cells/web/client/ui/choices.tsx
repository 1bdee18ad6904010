// A list of choices that is steered from a text field.

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useState } from "preact/hooks";

const EDGE_PX = 8;

export interface Choice {
  key: string;
  content: ComponentChildren;
  pick(): void;
}

/** Returns the entries whose words contain the query: exact matches first, then prefixes, then the rest. */
export function ranked<Entry>(
  entries: Entry[],
  query: string,
  words: (entry: Entry) => string,
  limit: number,
): Entry[] {
  const fold = (text: string) =>
    text
      .normalize("NFKD")
      .replace(/[\u0300-\u036f]/g, "")
      .toLowerCase()
      .replaceAll("ß", "ss");
  const needle = fold(query.trim());
  // A space, dash, dot or underscore inside the query stands for any of them, so "proj 12" finds `proj-12`.
  const spaced = (text: string) => text.replace(/[\s._-]+/g, " ");
  const phrase = spaced(needle);
  const hasSeparator = phrase.trim().includes(" ");
  const rankSpaced = (text: string) =>
    text === phrase ? 0.5 : text.startsWith(phrase) ? 1 : text.includes(phrase) ? 3 : -1;
  const rank = (text: string) => {
    if (!text.includes(needle)) return hasSeparator ? rankSpaced(spaced(text)) : -1;
    if (`${text} `.startsWith(`${needle} `)) return 0;
    return text.startsWith(needle) ? 1 : text.includes(` ${needle}`) ? 2 : 3;
  };
  return entries
    .map((entry) => ({ entry, rank: needle ? rank(fold(words(entry))) : 0 }))
    .filter(({ rank }) => rank >= 0)
    .sort((a, b) => a.rank - b.rank)
    .slice(0, limit)
    .map(({ entry }) => entry);
}

/** Limits a list that floats above or below its field to the room there. The rest of it scrolls. */
function fit(list: HTMLElement | null): void {
  if (!list?.parentElement || getComputedStyle(list).position !== "absolute") return;
  const { top, bottom } = list.getBoundingClientRect();
  const { offsetTop = 0, height = innerHeight } = visualViewport ?? {};
  const ceiling = Math.max(offsetTop, list.closest(".page, .dialog-body")?.getBoundingClientRect().top ?? 0);
  const floor = Math.min(offsetTop + height, list.closest(".page")?.getBoundingClientRect().bottom ?? Infinity);
  const isAbove = top < list.parentElement.getBoundingClientRect().top;
  list.style.maxHeight = `${(isAbove ? bottom - ceiling : floor - top) - EDGE_PX}px`;
}

/** Returns the list, the ARIA attributes for its text field, and a key handler that says whether it used the key. */
export function useChoices(label: string, choices: Choice[], query: string) {
  const id = useId();
  const [moved, setMoved] = useState({ query, index: 0 });
  const index = moved.query === query ? Math.min(moved.index, choices.length - 1) : 0;
  const activeId = choices.length > 0 ? `${id}-${Math.max(0, index)}` : undefined;
  useLayoutEffect(() => {
    const refit = (): void => fit(document.getElementById(id));
    refit();
    visualViewport?.addEventListener("resize", refit);
    return () => visualViewport?.removeEventListener("resize", refit);
  });
  useLayoutEffect(() => document.getElementById(activeId ?? "")?.scrollIntoView({ block: "nearest" }), [activeId]);
  const onKey = (event: KeyboardEvent, pickKeys = ["Enter"]): boolean => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (choices.length === 0 || event.isComposing || !(step || pickKeys.includes(event.key))) return false;
    event.preventDefault();
    if (step) setMoved({ query, index: (index + step + choices.length) % choices.length });
    else choices[Math.max(0, index)]?.pick();
    return true;
  };
  const list = choices.length > 0 && (
    <div id={id} class="choices" role="listbox" aria-label={label}>
      {choices.map((choice, at) => (
        // biome-ignore lint/a11y/useKeyWithClickEvents: the text field handles the keys.
        <div
          key={choice.key}
          id={`${id}-${at}`}
          role="option"
          tabIndex={-1}
          aria-selected={at === index}
          onMouseDown={(event) => event.preventDefault()}
          onMouseMove={() => at === index || setMoved({ query, index: at })}
          onClick={choice.pick}
        >
          {choice.content}
        </div>
      ))}
    </div>
  );
  const aria = {
    "aria-controls": activeId && id,
    "aria-activedescendant": activeId,
    "aria-autocomplete": "list",
  } as const;
  return { list, aria, onKey };
}

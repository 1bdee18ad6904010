// A block of code. It is highlighted if it names its language.

import { Copy } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useMemo } from "preact/hooks";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { onDemand } from "../ui/lazy";
import { copy } from "../ui/overlay";

/** Larger blocks stay plain, because some grammars take quadratic time. */
const HIGHLIGHTED_CHARS_MAX = 10_000;
const LINE_CHARS_MAX = 1000;
/** Any other word after an opening fence is the first line of the code. */
const LANGUAGES = new Set(
  `bash c c# c++ console cpp cs csharp css diff go golang graphql html ini java javascript js json jsx kotlin kt less lua
  makefile markdown md objc objectivec patch perl php plaintext py python r rb rs ruby rust scss sh shell sql swift text
  toml ts tsx txt typescript vbnet wasm xml yaml yml zsh`.split(/\s+/),
);

const highlighter = onDemand(() => import("./highlight"));

interface Code {
  text: string;
  language?: string;
}

/** Reads what is between two fences. */
export function fencedCode(inside: string): Code {
  const [line = "", word = ""] = inside.match(/^(\S+)\r?\n(?=\s*\S)/) ?? [];
  const language = LANGUAGES.has(word.toLowerCase()) ? word : undefined;
  return { language, text: inside.slice(language ? line.length : 0).replace(/^\n|\n$/g, "") };
}

/** `children` replace the text while it is not highlighted. */
export function CodeBlock({ text, language = "", children }: Code & { children?: ComponentChildren }): JSX.Element {
  const isSmall =
    text.length <= HIGHLIGHTED_CHARS_MAX && text.split("\n").every((line) => line.length <= LINE_CHARS_MAX);
  const isKnown = LANGUAGES.has(language.toLowerCase());
  const module = isKnown && isSmall ? highlighter().module : undefined;
  const highlighted = useMemo(() => module?.highlight(text, language), [module, text, language]);
  return (
    <div class="code-block" dir="ltr">
      <pre data-language={isKnown ? language : undefined}>{highlighted ?? children ?? text}</pre>
      <IconButton icon={Copy} label={t("Copy code")} onClick={() => copy(text, t("Code copied"))} />
    </div>
  );
}

// A block of code. It is highlighted if it names its language.

import { Copy } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useMemo } from "preact/hooks";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { onDemand } from "../ui/lazy";
import { useSideways } from "../ui/overflow";
import { copy } from "../ui/overlay";
import { isLanguage } from "./languages";

/** Larger blocks stay plain, because some grammars take quadratic time. */
const HIGHLIGHTED_CHARS_MAX = 10_000;
const LINE_CHARS_MAX = 1000;

const highlighter = onDemand(() => import("./highlight"));

interface Code {
  text: string;
  language?: string;
}

/** Reads what is between two fences. */
export function fencedCode(inside: string): Code {
  const [line = "", word = ""] = inside.match(/^(\S+)\r?\n(?=\s*\S)/) ?? [];
  const language = isLanguage(word) ? word : undefined;
  return { language, text: inside.slice(language ? line.length : 0).replace(/^\n|\n$/g, "") };
}

/** `children` replace the text while it is not highlighted. */
export function CodeBlock({ text, language = "", children }: Code & { children?: ComponentChildren }): JSX.Element {
  const isSmall =
    text.length <= HIGHLIGHTED_CHARS_MAX && text.split("\n").every((line) => line.length <= LINE_CHARS_MAX);
  const isKnown = isLanguage(language);
  const module = isKnown && isSmall ? highlighter().module : undefined;
  const highlighted = useMemo(() => module?.highlight(text, language), [module, text, language]);
  return (
    <div class="code-block" dir="ltr">
      <pre ref={useSideways<HTMLPreElement>(text)} data-language={isKnown ? language : undefined}>
        {highlighted ?? children ?? text}
      </pre>
      <IconButton icon={Copy} label={t("Copy code")} onClick={() => copy(text, t("Code copied"))} />
    </div>
  );
}

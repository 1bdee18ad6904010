// The formatting toolbar and its keys.

import { computed } from "@preact/signals";
import {
  Asterisk,
  Bold,
  CaseSensitive,
  Code,
  type IconNode,
  Italic,
  Link,
  List,
  ListOrdered,
  SquareCode,
  Strikethrough,
  TextQuote,
} from "lucide";
import type { JSX, RefObject } from "preact";
import { useState } from "preact/hooks";
import { prefs, savePrefs } from "../state/prefs";
import { LANGUAGES } from "../text/languages";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { moveFocus, reporting } from "../ui/overlay";
import type { Active, Format, Input } from "./input";

/** The keys are pressed together with Ctrl or ⌘. */
const FORMATS: { format: Format; label: string; icon: IconNode; keys: string[] }[] = [
  { format: "bold", label: t("Bold"), icon: Bold, keys: ["B"] },
  { format: "italic", label: t("Italic"), icon: Italic, keys: ["I"] },
  { format: "strike", label: t("Strikethrough"), icon: Strikethrough, keys: ["Shift+X"] },
  { format: "link", label: t("Link"), icon: Link, keys: ["Shift+U"] },
  { format: "ordered", label: t("Numbered list"), icon: ListOrdered, keys: ["Shift+7"] },
  { format: "bullet", label: t("Bulleted list"), icon: List, keys: ["Shift+8"] },
  { format: "quote", label: t("Quote"), icon: TextQuote, keys: ["Shift+9"] },
  { format: "code", label: t("Code"), icon: Code, keys: ["Shift+C", "E"] },
  { format: "codeBlock", label: t("Code block"), icon: SquareCode, keys: ["Alt+Shift+C"] },
];
const IS_APPLE = /Mac|iP/.test(navigator.platform);

export const prefersMarkup = computed(() => String(prefs.value?.composer_markup) === "true");

export function formatOfKey(event: KeyboardEvent): Format | undefined {
  // Windows reports AltGr as Ctrl and Alt.
  if (!(IS_APPLE ? event.metaKey : event.ctrlKey) || event.getModifierState("AltGraph")) return undefined;
  // On many layouts the slash is Shift+7, and it opens the list of shortcuts.
  if (event.key === "/") return undefined;
  // Shifted digits and the letters of other scripts are recognised by their position.
  const key = /^[a-z]$/i.test(event.key) ? event.key.toUpperCase() : event.code.replace(/^(Key|Digit)/, "");
  const pressed = `${event.altKey ? "Alt+" : ""}${event.shiftKey ? "Shift+" : ""}${key}`;
  return FORMATS.find(({ keys }) => keys.includes(pressed))?.format;
}

const keepFocus = (event: Event): void => event.preventDefault();

/** `active` is absent for the plain box. */
export function Formats({ input, active }: { input: RefObject<Input | null>; active?: Active }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const language = active?.language;
  return (
    <>
      <IconButton
        class="show-formats"
        icon={CaseSensitive}
        label={t("Show formatting")}
        aria-expanded={isOpen}
        onMouseDown={keepFocus}
        onClick={() => setOpen(!isOpen)}
      />
      <div
        class="formats"
        role="toolbar"
        aria-label={t("Formatting")}
        onKeyDown={(event) => moveFocus(event, "button", { ArrowRight: 1, ArrowLeft: -1 })}
      >
        {FORMATS.map(({ format, label, icon, keys }, index) => (
          <IconButton
            key={format}
            icon={icon}
            label={label}
            title={`${label} (${IS_APPLE ? "⌘" : "Ctrl"}+${keys[0]})`}
            tabIndex={index === 0 ? 0 : -1}
            aria-pressed={active?.formats.includes(format)}
            onMouseDown={keepFocus}
            onClick={() => input.current?.toggle(format)}
          />
        ))}
        <IconButton
          icon={Asterisk}
          label={t("Write in markup")}
          tabIndex={-1}
          aria-pressed={prefersMarkup.value}
          onMouseDown={keepFocus}
          onClick={() => reporting(savePrefs({ composer_markup: !prefersMarkup.value }))}
        />
      </div>
      {language !== undefined && (
        <select
          aria-label={t("Language of the code")}
          value={language}
          onChange={({ currentTarget }) => input.current?.setLanguage?.(currentTarget.value)}
        >
          {[...new Set(["", ...LANGUAGES, language])].map((name) => (
            <option key={name} value={name}>
              {name || t("Plain text")}
            </option>
          ))}
        </select>
      )}
    </>
  );
}

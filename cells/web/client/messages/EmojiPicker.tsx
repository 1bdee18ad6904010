import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { allEmoji, type Emoji, findEmoji, skinTone, withSkinTone } from "../state/emoji";
import { searchEmoji } from "../state/emojiSearch";
import { savePrefs } from "../state/prefs";
import { recentEmoji, rememberEmoji } from "../state/recentEmoji";
import { EmojiGlyph } from "../text/inline";
import { SearchField } from "../ui/controls";
import { t } from "../ui/i18n";
import { closeOverlay, Layer, moveFocus, reporting, show } from "../ui/overlay";

const COLUMNS = 8;
const RESULTS_MAX = 120;
const STEPS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS };
const CATEGORIES: Record<string, string> = {
  Custom: t("Custom"),
  "Smileys & Emotion": t("Smileys & Emotion"),
  "People & Body": t("People & Body"),
  "Animals & Nature": t("Animals & Nature"),
  "Food & Drink": t("Food & Drink"),
  "Travel & Places": t("Travel & Places"),
  Activities: t("Activities"),
  Objects: t("Objects"),
  Symbols: t("Symbols"),
  Flags: t("Flags"),
};

const TONES = [
  t("No skin tone"),
  t("Light skin"),
  t("Medium-light skin"),
  t("Medium skin"),
  t("Medium-dark skin"),
  t("Dark skin"),
];

function SkinTones(): JSX.Element {
  return (
    <div class="emoji-categories">
      {TONES.map((label, index) => (
        <button
          key={label}
          type="button"
          aria-label={label}
          aria-pressed={skinTone() === String(index + 1)}
          onClick={() => reporting(savePrefs({ preferred_skin_tone: String(index + 1) }))}
        >
          <EmojiGlyph name={index ? `hand::skin-tone-${index + 1}` : "hand"} />
        </button>
      ))}
    </div>
  );
}

function EmojiPicker({ anchor, onPick }: { anchor: Element; onPick(name: string): void }) {
  const [query, setQuery] = useState("");
  const [category, setCategory] = useState("Smileys & Emotion");
  const all = allEmoji();
  const categories = all.filter((emoji, index) => emoji.category !== all[index - 1]?.category);
  const shown = query
    ? searchEmoji(query.replace(/[:：]/g, ""), RESULTS_MAX)
    : all.filter((emoji) => emoji.category === category);
  const pick = (name: string) => {
    rememberEmoji(name);
    closeOverlay();
    onPick(withSkinTone(name));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const isInField = event.target instanceof HTMLInputElement;
    moveFocus(event, ".emoji-grid button", isInField ? { ArrowDown: 1 } : STEPS);
    if (event.key !== "Enter" || !isInField || !query || !shown[0]) return;
    event.preventDefault();
    pick(shown[0].name);
  };
  const grid = (title: string, list: Emoji[]) => (
    <>
      <h3>{title}</h3>
      <div class="emoji-grid">
        {list.map(({ name }, index) => (
          <button key={name} type="button" tabIndex={index ? -1 : 0} aria-label={name} onClick={() => pick(name)}>
            <EmojiGlyph name={withSkinTone(name)} />
          </button>
        ))}
      </div>
    </>
  );
  return (
    <Layer label={t("Emoji")} anchor={anchor}>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: this moves the focus among the controls inside. */}
      <div class="emoji-picker" onKeyDown={onKeyDown}>
        <SearchField label={t("Search emoji")} onText={setQuery} />
        <div class="emoji-list">
          {!query &&
            grid(
              t("Frequently used"),
              recentEmoji().flatMap((name) => findEmoji(name) ?? []),
            )}
          {grid(
            query ? (shown.length ? t("Results") : t("No emoji matches")) : (CATEGORIES[category] ?? category),
            shown,
          )}
        </div>
        <div class="emoji-categories">
          {categories.map(({ name, category: title }) => (
            <button
              key={title}
              type="button"
              aria-label={CATEGORIES[title] ?? title}
              aria-pressed={title === category}
              onClick={() => setCategory(title)}
            >
              <EmojiGlyph name={name} />
            </button>
          ))}
        </div>
        <SkinTones />
      </div>
    </Layer>
  );
}

export function pickEmoji(event: Event, onPick: (name: string) => void): void {
  show(<EmojiPicker anchor={event.currentTarget as Element} onPick={onPick} />);
}

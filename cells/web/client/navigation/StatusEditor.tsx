// The dialog in which users set their status.

import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { allEmoji } from "../state/emoji";
import { api, myId, RequestError } from "../state/http";
import { EmojiGlyph } from "../text/inline";
import { ranked, useChoices } from "../ui/choices";
import { Button, Field, Form, SearchField } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, Dialog, reporting } from "../ui/overlay";
import { SelectField } from "./SelectField";
import { DEFAULT_EMOJI, useStatus } from "./UserStatus";

const CHOICES_MAX = 6;
const MINUTE_MS = 60_000;
/** A number is a duration in minutes. */
const EXPIRIES: [string, string][] = [
  ["never", t("Do not clear")],
  ["30", t("30 minutes")],
  ["60", t("1 hour")],
  ["240", t("4 hours")],
  ["today", t("Today")],
  ["week", t("This week")],
  ["custom", t("Choose a date and time")],
];
const SUGGESTIONS = [
  { emoji: "calendar", text: t("In a meeting"), expiry: "60" },
  { emoji: "pizza", text: t("At lunch"), expiry: "30" },
  { emoji: "face_with_thermometer", text: t("Off sick"), expiry: "today" },
  { emoji: "palm_tree", text: t("On holiday"), expiry: "never" },
];

function expiryMs(expiry: string, custom: string): number {
  const now = new Date();
  if (expiry === "never") return 0;
  if (expiry === "custom") return new Date(custom).getTime();
  if (Number(expiry)) return now.getTime() + Number(expiry) * MINUTE_MS;
  if (expiry === "week") now.setDate(now.getDate() + ((7 - now.getDay()) % 7));
  return now.setHours(23, 59, 59, 0);
}

/** Formats a time as the value of a `datetime-local` field. */
const fieldValue = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * MINUTE_MS).toJSON()?.slice(0, 16);

async function saveStatus(text: string, emoji: string, untilMs: number): Promise<void> {
  if (untilMs !== 0 && !(untilMs > Date.now()))
    throw new RequestError("time_in_past", t("Choose a time in the future."));
  const profile = {
    status_text: text,
    status_emoji: emoji && `:${emoji}:`,
    status_expiration: Math.floor(untilMs / 1000),
  };
  const close = closer();
  await api("users.profile.set", { profile });
  close();
}

function EmojiSearch({ onPick }: { onPick(name: string): void }): JSX.Element {
  const [query, setQuery] = useState("");
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => root.current?.querySelector("input")?.focus(), []);
  const choices = ranked(allEmoji(), query.replaceAll(":", ""), ({ words }) => words, CHOICES_MAX).map(({ name }) => ({
    key: name,
    content: (
      <>
        <EmojiGlyph name={name} /> {name}
      </>
    ),
    pick: () => onPick(name),
  }));
  const { list, aria, onKey } = useChoices(t("Emoji"), choices, query);
  return (
    <div ref={root}>
      <SearchField label={t("Search emoji")} onText={setQuery} onKeyDown={onKey} {...aria} />
      {list}
    </div>
  );
}

export function StatusEditor(): JSX.Element {
  const current = useStatus(myId());
  const [draft, setDraft] = useState({
    text: current?.text ?? "",
    emoji: current?.emoji ?? "",
    expiry: !current ? "today" : current.untilMs ? "custom" : "never",
  });
  const [isPicking, setPicking] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  const choose = (changes: Partial<typeof draft>): void => {
    setDraft({ ...draft, ...changes });
    setPicking(false);
    input.current?.focus();
  };
  return (
    <Dialog label={t("Set a status")}>
      <Form
        submit={t("Save")}
        onSubmit={({ until = "" }) => saveStatus(draft.text.trim(), draft.emoji, expiryMs(draft.expiry, until))}
      >
        <div class="toolbar">
          <Button aria-label={t("Choose an emoji")} aria-expanded={isPicking} onClick={() => setPicking(!isPicking)}>
            <EmojiGlyph name={draft.emoji || DEFAULT_EMOJI} />
          </Button>
          <input
            ref={input}
            class="input"
            dir="auto"
            autofocus
            maxLength={100}
            aria-label={t("Status")}
            placeholder={t("What is your status?")}
            value={draft.text}
            onInput={(event) => setDraft({ ...draft, text: event.currentTarget.value })}
          />
        </div>
        {isPicking ? (
          <EmojiSearch onPick={(emoji) => choose({ emoji })} />
        ) : (
          <div class="chips">
            {SUGGESTIONS.map((one) => (
              <button key={one.emoji} type="button" onClick={() => choose(one)}>
                <EmojiGlyph name={one.emoji} /> {one.text}
              </button>
            ))}
          </div>
        )}
        <SelectField
          label={t("Clear after")}
          options={EXPIRIES}
          value={draft.expiry}
          onSelect={(expiry) => setDraft({ ...draft, expiry })}
        />
        {draft.expiry === "custom" && (
          <Field
            label={t("Date and time")}
            name="until"
            type="datetime-local"
            required
            defaultValue={current?.untilMs ? fieldValue(current.untilMs) : ""}
          />
        )}
      </Form>
      {current && (
        <div class="dialog-footer">
          <Button look="small" onClick={() => reporting(saveStatus("", "", 0))}>
            {t("Clear status")}
          </Button>
        </div>
      )}
    </Dialog>
  );
}

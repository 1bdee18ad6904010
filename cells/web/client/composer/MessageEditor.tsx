// Changes a posted or a scheduled message in place.

import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { confirmDelete, editing } from "../messages/actions";
import { client, onlineClient } from "../state/connection";
import { explainPost } from "../state/errors";
import { RequestError } from "../state/http";
import type { Message } from "../state/message";
import { discardPending, keepRefused, sendChange } from "../state/pending";
import { escaped, toTyped } from "../text/markup";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { fromMessage, resolveContent } from "./content";
import { Editor } from "./Editor";
import { prefersMarkup } from "./Formats";
import { type Input, isTouchScreen } from "./input";
import { asTyped, isBlank, isSame, type Written } from "./lines";
import type { Audience } from "./mentions";

/** The text of each edit in progress. It outlives its row, which leaves the document when it scrolls away. */
const unsaved = new WeakMap<object, Written>();
/** Each message's edit that was neither saved nor cancelled, for example because the user began another. */
const unfinished = new Map<string, object>();

interface InlineProps {
  /** Identifies the edit. */
  edit: object;
  /** An earlier edit whose text this one continues. */
  earlier?: object;
  message: { text: string; blocks?: unknown };
  audience: Audience;
  /** Resolves to false if the editor is to stay open. */
  onSave(written: Written): Promise<unknown>;
  onClose(): void;
}

export const originalOf = (message: InlineProps["message"]): Written =>
  prefersMarkup.peek() && !message.blocks ? toTyped(message.text) : fromMessage(message);

/** It stays open until `onSave` has succeeded, so a refusal loses nothing. */
export function InlineEditor({ edit, earlier, message, audience, onSave, onClose }: InlineProps): JSX.Element {
  const input = useRef<Input>(null);
  const [original] = useState(() => originalOf(message));
  const [value, setValue] = useState(unsaved.get(edit) ?? (earlier && unsaved.get(earlier)) ?? original);
  const [status, setStatus] = useState<{ isBusy?: boolean; failure?: string }>({});
  const isNew = !unsaved.has(edit);
  unsaved.set(edit, value);
  // A row that returns to the document must not take the focus from a box in which the user is writing.
  useLayoutEffect(() => void ((isNew || document.activeElement === document.body) && input.current?.focus()), []);
  const submit = (): void => {
    if (status.isBusy) return;
    setStatus({ isBusy: true });
    (isSame(value, original) ? Promise.resolve() : onSave(value)).then(
      (result) => (result === false ? setStatus({}) : onClose()),
      (error) => setStatus({ failure: explainPost(error) }),
    );
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== "Escape") return;
    event.preventDefault();
    onClose();
  };
  const failure = status.failure && (
    <p class="field-error" role="alert">
      {status.failure}
    </p>
  );
  return (
    <Editor
      isInline
      {...{ input, value, audience, onKey }}
      label={t("Edit message")}
      isLocked={status.isBusy}
      attached={failure}
      onChange={setValue}
      onSubmit={submit}
    >
      <Button look="small" onClick={onClose}>
        {t("Cancel")}
      </Button>
      <Button look="small primary" aria-busy={status.isBusy} onClick={submit}>
        {t("Save")}
      </Button>
    </Editor>
  );
}

export function MessageEditor({ channel, message }: { channel: string; message: Message }): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const edit = editing.peek();
  // With the text in the key, an edit from another device makes the unfinished one obsolete.
  const [key] = useState(`${channel}/${message.us}/${message.text}`);
  useLayoutEffect(() => void (edit && unfinished.set(key, edit)), [edit]);
  const close = (): void => {
    unfinished.delete(key);
    if (editing.peek() !== edit) return;
    // The user may have moved to another box while the edit was being saved.
    const other = document.activeElement?.closest(".composer, input");
    if (!isTouchScreen() && !other)
      frame.current?.closest(".pane")?.querySelector<HTMLElement>(".composer .message-input")?.focus();
    editing.value = undefined;
  };
  // If the message is deleted elsewhere, the changed text moves to Unsent.
  useLayoutEffect(
    () =>
      client().on("event", (log, { deleted }) => {
        if (log !== channel || Number(deleted?.targetUs) !== message.us) return;
        const written = unsaved.get(edit ?? message);
        close();
        if (!written || isBlank(written) || isSame(written, originalOf(message))) return;
        const content = { text: escaped(asTyped(written)) };
        keepRefused({ kind: "edit", channel, targetUs: message.us, content }, "message_not_found");
      }),
    [edit, message],
  );
  const save = async (written: Written): Promise<unknown> => {
    if (isBlank(written) && !message.files) {
      confirmDelete(channel, message.us);
      return false;
    }
    const attachments = message.attachments ? JSON.stringify(message.attachments) : undefined;
    const content = { ...(await resolveContent(written)), attachments, me: message.isAction };
    const answer = sendChange({ kind: "edit", channel, targetUs: message.us, content });
    const entry = onlineClient() && (await answer);
    if (!entry?.failure || !frame.current) return true;
    // The editor is still open with the text, so it shows the refusal itself.
    discardPending(entry.key);
    throw new RequestError("refused", entry.failure);
  };
  return (
    <div ref={frame}>
      <InlineEditor
        edit={edit ?? message}
        earlier={unfinished.get(key)}
        message={message}
        audience={{ channel, kind: "edit" }}
        onSave={save}
        onClose={close}
      />
    </div>
  );
}

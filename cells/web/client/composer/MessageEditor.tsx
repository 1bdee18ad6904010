import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { confirmDelete, editing } from "../messages/actions";
import { client } from "../state/connection";
import { explainPost } from "../state/errors";
import type { Message } from "../state/message";
import { lookUpNames, toMarkup, toTyped } from "../text/markup";
import { Button } from "../ui/controls";
import { isTouchScreen, TextEditor } from "./TextEditor";

/** The text of the edit in progress. It outlives its row, which leaves the document when it scrolls away. */
let unsaved: { edit: unknown; text: string } | undefined;

/** Edits a message in place. It stays open until the server has the change, so a refusal loses nothing. */
export function MessageEditor({ channel, message }: { channel: string; message: Message }) {
  const area = useRef<HTMLTextAreaElement>(null);
  const edit = editing.peek();
  const [text, setText] = useState(() => (unsaved && unsaved.edit === edit ? unsaved.text : toTyped(message.text)));
  const [status, setStatus] = useState<{ isBusy?: boolean; failure?: string }>({});
  unsaved = { edit, text };
  useLayoutEffect(() => {
    area.current?.focus({ preventScroll: true });
    area.current?.setSelectionRange(text.length, text.length);
  }, []);
  const finish = () => {
    if (editing.peek() !== edit) return;
    if (!isTouchScreen()) area.current?.closest(".pane")?.querySelector<HTMLElement>(".composer textarea")?.focus();
    editing.value = undefined;
  };
  const submit = () => {
    if (text === toTyped(message.text)) return finish();
    if (!text.trim() && !message.files) return confirmDelete(channel, message.us);
    setStatus({ isBusy: true });
    const attachments = message.attachments ? JSON.stringify(message.attachments) : undefined;
    const content = () => ({ text: toMarkup(text.trim()), attachments });
    Promise.resolve(lookUpNames(text))
      .then(() => client().send("edit", { channel, targetUs: message.us, content: content() }))
      .then(finish, (error) => setStatus({ failure: explainPost(error) }));
  };
  const onKey = (event: KeyboardEvent) => {
    if (event.key !== "Escape") return;
    event.preventDefault();
    finish();
  };
  return (
    <div class="editor inline">
      <TextEditor
        area={area}
        label="Edit message"
        text={text}
        isLocked={status.isBusy}
        onText={setText}
        onSubmit={submit}
        onKey={onKey}
      />
      <div class="editor-tools">
        <p class="grow field-error" role="alert">
          {status.failure}
        </p>
        <Button look="small" onClick={finish}>
          Cancel
        </Button>
        <Button look="small primary" aria-busy={status.isBusy} onClick={submit}>
          Save
        </Button>
      </div>
    </div>
  );
}

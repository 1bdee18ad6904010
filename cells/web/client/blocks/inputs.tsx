// Block Kit's inputs for rich text and files, which are built from the parts of the message box.

import { Paperclip } from "lucide";
import type { JSX } from "preact";
import { useContext, useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { fromMessage, toRichText } from "../composer/content";
import { Editor } from "../composer/Editor";
import type { Input } from "../composer/input";
import type { Written } from "../composer/lines";
import { UploadList } from "../composer/UploadList";
import { api } from "../state/http";
import { attach, detach, finishUploads, INPUT_DRAFT, uploadsOf } from "../state/uploads";
import { Button } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { array, type Json, string, words } from "./json";
import { SurfaceContext } from "./surface";

/** Slack's default and maximum for `max_files`. */
const FILES_MAX = 10;

export interface ValueProps {
  element: Json;
  name: string;
  value: unknown;
  onChange(value: unknown): void;
  /** Present if Enter sends the value to the app. */
  onEnter?(): void;
}

export function RichTextInput({ element, name, value, onChange, onEnter }: ValueProps): JSX.Element {
  const input = useRef<Input>(null);
  const [written, setWritten] = useState<Written>(() => (value ? fromMessage({ text: "", blocks: [value] }) : ""));
  useEffect(() => void (element.focus_on_load && input.current?.focus()), []);
  const change = (next: Written): void => {
    setWritten(next);
    onChange(toRichText(next));
  };
  return (
    <Editor
      isInline
      input={input}
      label={name}
      placeholder={words(element.placeholder)}
      value={written}
      onChange={change}
      onKey={() => {}}
      onSubmit={onEnter}
    />
  );
}

/** Files upload at once, but are completed only on submission. Those of a discarded form therefore expire. */
export function FileInput({ element, name, onChange }: ValueProps): JSX.Element {
  const surface = useContext(SurfaceContext);
  const draft = INPUT_DRAFT + useId();
  const picker = useRef<HTMLInputElement>(null);
  const [failure, setFailure] = useState("");
  const endings = array(element.filetypes).map((type) => `.${string(type).toLowerCase()}`);
  const countMax = Math.min(Number(element.max_files) || FILES_MAX, FILES_MAX);
  useLayoutEffect(() => {
    const completed = new Set<string>();
    const prepare = async (): Promise<void> => {
      const all = (await finishUploads(draft)).map((id) => ({ id }));
      const files = all.filter(({ id }) => !completed.has(id));
      if (files.length > 0) await api("files.completeUploadExternal", { files });
      for (const { id } of files) completed.add(id);
      if (completed.size > 0) onChange(all);
    };
    surface.preparations.add(prepare);
    return () => {
      surface.preparations.delete(prepare);
      uploadsOf(draft).forEach(detach);
    };
  }, []);
  const picked = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    setFailure("");
    // The value gets its files on submission.
    onChange([]);
    for (const file of currentTarget.files ?? []) {
      if (uploadsOf(draft).length < countMax) attach(draft, file);
      else setFailure(tn("This field takes {count} file.", "This field takes {count} files.", countMax));
    }
    currentTarget.value = "";
  };
  return (
    <fieldset class="file-input" aria-label={name}>
      <input ref={picker} type="file" accept={endings.join()} multiple={countMax > 1} hidden onChange={picked} />
      <div class="toolbar">
        <Button icon={Paperclip} onClick={() => picker.current?.click()}>
          {t("Attach files")}
        </Button>
        <small class="muted">{endings.join(", ")}</small>
      </div>
      <UploadList draft={draft} />
      {failure && (
        <p class="field-error" role="alert">
          {failure}
        </p>
      )}
    </fieldset>
  );
}

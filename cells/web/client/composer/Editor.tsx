// A message box with completion and a toolbar. It is plain until the rich editor has loaded.

import { signal } from "@preact/signals";
import { Smile } from "lucide";
import type { ComponentChildren, ComponentType, JSX, RefObject } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { pickEmoji } from "../messages/EmojiPicker";
import { isComposing } from "../state/drafts";
import { enterAddsLine } from "../state/prefs";
import { rememberPasted } from "../text/pasted";
import { useChoices } from "../ui/choices";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { onDemand } from "../ui/lazy";
import { useChangeReports } from "./changing";
import { complete } from "./completions";
import { Formats, formatOfKey, prefersMarkup } from "./Formats";
import { type Active, type Input, type InputProps, isTouchScreen } from "./input";
import { type Audience, MentionNote, useMentions } from "./mentions";
import { PlainInput } from "./PlainInput";

const rich = onDemand(() => import("./rich/RichInput"));
/** The editor's script is not requested before the first screen is shown. */
const hasPainted = signal(false);

const NO_FORMATS: Active = { formats: [] };

interface Props
  extends Pick<
    InputProps,
    "input" | "label" | "placeholder" | "value" | "isLocked" | "onChange" | "onKey" | "onPaste"
  > {
  /** Whether it changes an existing message, which cannot become a command. */
  isInline?: boolean;
  /** Another draft gets a new box, with its own caret and undo history. */
  draft?: string;
  /** Absent if the text will not be posted. */
  audience?: Audience;
  /** Without it, Enter adds a line. */
  onSubmit?(): void;
  attached?: ComponentChildren;
  /** The controls before and after the formatting toolbar. */
  tools?: ComponentChildren;
  children?: ComponentChildren;
}

/** Chooses the box. A message that was begun in the plain one stays there, with its caret, composition and undo. */
function useBox(
  frame: RefObject<HTMLElement | null>,
  input: RefObject<Input | null>,
  isBegun: boolean,
): ComponentType<InputProps> {
  const loaded = hasPainted.value && !prefersMarkup.value ? rich().module?.RichInput : undefined;
  const shown = useRef<ComponentType<InputProps> | undefined>(undefined);
  if (!isComposing.value || !shown.current) shown.current = (!isBegun && loaded) || PlainInput;
  useChangeReports(frame);
  const hadFocus = frame.current?.querySelector(".message-input") === document.activeElement;
  useLayoutEffect(() => void (hadFocus && input.current?.focus()), [shown.current]);
  useEffect(() => {
    hasPainted.value = true;
  }, []);
  useLayoutEffect(() => {
    const track = (event?: Event): void => {
      isComposing.value = event?.type === "compositionstart";
    };
    for (const type of ["compositionstart", "compositionend", "focusout"]) frame.current?.addEventListener(type, track);
    return track;
  }, []);
  return shown.current;
}

export function Editor({ isInline, draft, audience, onSubmit, attached, tools, children, ...box }: Props): JSX.Element {
  const { input, value } = box;
  const frame = useRef<HTMLDivElement>(null);
  const isBegun = useMemo(() => ({ current: false }), [draft]);
  if (!value || prefersMarkup.value) isBegun.current = false;
  const Box = useBox(frame, input, isBegun.current);
  const mentions = useMentions(value);
  const [before, setBefore] = useState("");
  const [active, setActive] = useState(NO_FORMATS);
  useMemo(() => {
    setBefore("");
    setActive(NO_FORMATS);
  }, [draft]);
  const { word, suggestions } = complete(value ? before : "", !isInline, audience?.channel);
  const choices = suggestions.map(({ text, content }) => ({
    key: text,
    content,
    pick: () => {
      input.current?.insert(`${text} `, word.length);
      setBefore("");
    },
  }));
  const completion = useChoices(t("Suggestions"), choices, word);
  const onKey = (event: KeyboardEvent): void => {
    // A command that is typed in full runs on the first Enter.
    const pickKeys =
      word.startsWith("/") && choices.length === 1 && choices[0]?.key === word ? ["Tab"] : ["Enter", "Tab"];
    // Safari reports the Enter that ends a composition with the key code 229.
    if (event.isComposing || event.keyCode === 229 || completion.onKey(event, pickKeys)) return;
    const format = formatOfKey(event);
    const addsLine = (): boolean =>
      event.shiftKey || input.current?.isInCodeBlock() || isTouchScreen() || enterAddsLine();
    if (format) input.current?.toggle(format);
    else if (event.key === "Escape" && choices.length > 0) setBefore("");
    else if (event.key === "Enter" && onSubmit && (event.ctrlKey || event.metaKey || !addsLine())) {
      setBefore("");
      onSubmit();
    } else {
      box.onKey(event);
      return;
    }
    event.preventDefault();
  };
  const onChange: Props["onChange"] = (written) => {
    isBegun.current = Box === PlainInput;
    box.onChange(written);
  };
  const formats = useMemo(
    () => <Formats input={input} active={Box === PlainInput ? undefined : active} />,
    [Box, JSON.stringify(active)],
  );
  return (
    <div
      ref={frame}
      class={isInline ? "editor inline" : "editor"}
      onFocusOut={() => setBefore("")}
      onPasteCapture={({ clipboardData }) => rememberPasted(clipboardData?.getData("text/plain") ?? "")}
    >
      {completion.list}
      <Box
        key={draft}
        {...box}
        {...{ mentions, onKey, onChange }}
        aria={completion.aria}
        onCaret={setBefore}
        onActive={setActive}
      />
      {audience && <MentionNote key={audience.channel} {...{ mentions, audience }} isPlain={Box === PlainInput} />}
      {attached}
      <div class="editor-tools">
        {tools}
        <IconButton
          icon={Smile}
          label={t("Insert emoji")}
          onClick={(event) => pickEmoji(event, (name) => input.current?.insert(`:${name}: `))}
        />
        {formats}
        <div class="editor-actions">{children}</div>
      </div>
    </div>
  );
}

// Block Kit's elements: buttons, menus and inputs.

import { Ellipsis, ThumbsDown, ThumbsUp, Trash2, Zap } from "lucide";
import type { JSX } from "preact";
import { useContext, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { api, myId } from "../state/http";
import { route } from "../state/router";
import { safeUrl } from "../text/markup";
import { Button, IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { confirmThen, showMenu } from "../ui/overlay";
import { FileInput, RichTextInput, type ValueProps } from "./inputs";
import { array, type Json, object, objects, string, words } from "./json";
import { PICKERS, Picker } from "./Picker";
import { isOffered, Select, selectedKind } from "./Select";
import { SurfaceContext } from "./surface";
import { BlockImage, Text } from "./Text";

/** The type of the HTML input for each element that takes text. */
const INPUTS = new Map([
  ["plain_text_input", "text"],
  ["email_text_input", "email"],
  ["url_text_input", "url"],
  ["number_input", "number"],
]);

/** The fields of the values that are not named `selected_…`. */
const ENTERED_FIELDS = new Map([
  ...[...INPUTS.keys()].map((type) => [type, "value"] as const),
  ["rich_text_input", "rich_text_value"],
  ["file_input", "files"],
]);
/** An app that asks for each character gets the text after this pause. */
const TYPING_PAUSE_MS = 300;

interface ElementProps {
  element: Json;
  block: Json;
}

/** Runs an action, after asking the user if the element says so. */
export function confirmed(element: Json, act: () => void): void {
  const { title, text, confirm, deny, style } = object(element.confirm);
  const look = style === "danger" ? "danger" : "primary";
  const [yes, no] = [words(confirm) || t("OK"), words(deny) || t("Cancel")];
  if (element.confirm)
    confirmThen({ title: words(title) || t("Are you sure?"), body: <Text of={text} />, yes, no, look }, act);
  else act();
}

export function openUrl(url: unknown): void {
  const href = safeUrl(url);
  if (href) open(href, "_blank", "noopener,noreferrer");
}

/** Returns the name of an element's value after `initial_` or `selected_`. */
function valueName(element: Json): string {
  const type = string(element.type);
  if (ENTERED_FIELDS.has(type)) return type === "file_input" ? "files" : "value";
  return PICKERS.get(type)?.field ?? selectedKind(element) + (/^(multi_|checkboxes)/.test(type) ? "s" : "");
}

function Toggles({ element, name, value, onChange }: ValueProps) {
  const group = useId();
  const isMultiple = element.type === "checkboxes";
  const chosen = objects(isMultiple ? value : [value]);
  const toggle = (option: Json) => {
    const others = chosen.filter((other) => other.value !== option.value);
    const isChosen = others.length < chosen.length;
    const changed = () => onChange(isMultiple ? (isChosen ? others : [...others, option]) : option);
    return (
      <label class="toggle">
        <input type={isMultiple ? "checkbox" : "radio"} name={group} checked={isChosen} onChange={changed} />
        <div>
          <Text of={option.text} />
          <small>{words(option.description)}</small>
        </div>
      </label>
    );
  };
  return <fieldset aria-label={name}>{objects(element.options).map(toggle)}</fieldset>;
}

function Input({ element, name, value, onChange, onEnter }: ValueProps) {
  const type = INPUTS.get(string(element.type));
  const attributes = {
    class: "input",
    dir: "auto" as const,
    "aria-label": name,
    placeholder: words(element.placeholder),
    value: string(value),
    minLength: Number(element.min_length) || undefined,
    maxLength: Number(element.max_length) || undefined,
    autofocus: element.focus_on_load === true,
    onInput: ({ currentTarget: { value: text } }: { currentTarget: { value: string } }) => onChange(text || null),
  };

  const limits = { min: string(element.min_value), max: string(element.max_value) };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing || !onEnter) return;
    event.preventDefault();
    onEnter();
  };
  if (element.multiline) return <textarea rows={4} onKeyDown={onKeyDown} {...attributes} />;
  const step = element.is_decimal_allowed ? "any" : undefined;
  return <input type={type as "text"} step={step} onKeyDown={onKeyDown} {...limits} {...attributes} />;
}

function initialValue(element: Json): unknown {
  const field = valueName(element);
  const isList = field.endsWith("s");
  const current =
    element.default_to_current_conversation && field.startsWith("conversation") ? route.peek().channel : undefined;
  const preset = current && isOffered(element, current) ? current : undefined;
  // In Slack, the current conversation overrides a list of initial ones, but not a single one.
  if (isList) return preset ? [preset] : (element[`initial_${field}`] ?? []);
  return element[`initial_${field}`] ?? preset ?? null;
}

/** An element that holds a value. Outside an input block, each change goes to the app. */
function Stateful({ element, block }: ElementProps) {
  const surface = useContext(SurfaceContext);
  const [type, field] = [string(element.type), valueName(element)];
  const ids = { block_id: string(block.block_id), action_id: string(element.action_id) };
  const [value, setValue] = useState(() => initialValue(element));
  const typing = useRef<ReturnType<typeof setTimeout>>(undefined);
  const described = (current: unknown) => ({ type, [ENTERED_FIELDS.get(type) ?? `selected_${field}`]: current });
  const store = (current: unknown) => surface.set(ids.block_id, ids.action_id, described(current));
  useLayoutEffect(() => {
    store(value);
    return () => {
      clearTimeout(typing.current);
      surface.set(ids.block_id, ids.action_id, undefined);
    };
  }, []);
  const isDispatched = block.type !== "input" || block.dispatch_action === true;
  const triggers = isDispatched
    ? array(object(element.dispatch_action_config).trigger_actions_on ?? ["on_enter_pressed"])
    : [];
  const dispatch = (current: unknown) => surface.act({ ...ids, ...described(current) });
  const onChange = (current: unknown) =>
    confirmed(element, () => {
      setValue(() => current);
      store(current);
      if (block.type === "input") surface.edited(ids.block_id);
      clearTimeout(typing.current);
      if (isDispatched && !ENTERED_FIELDS.has(type)) dispatch(current);
      else if (triggers.includes("on_character_entered"))
        typing.current = setTimeout(() => dispatch(current), TYPING_PAUSE_MS);
    });
  const props = { element, value, onChange, name: words(block.label) || words(element.placeholder) || t("Choose") };
  const onEnter = triggers.includes("on_enter_pressed") ? () => dispatch(value) : undefined;
  const suggest = (typed: string): Promise<Json> =>
    api("blocks.suggestions", { ...ids, container: surface.container, value: typed });
  if (INPUTS.has(type)) return <Input {...props} onEnter={onEnter} />;
  if (type === "rich_text_input") return <RichTextInput {...props} onEnter={onEnter} />;
  if (type === "file_input") return <FileInput {...props} />;
  if (PICKERS.has(type)) return <Picker {...props} isDispatched={isDispatched} />;
  if (type.endsWith("_select")) return <Select {...props} suggest={suggest} isClearable={block.optional === true} />;
  return <Toggles {...props} />;
}

function Feedback({ element, onPick }: { element: Json; onPick(action: Json): void }): JSX.Element {
  const [picked, setPicked] = useState("");
  const buttons = Object.entries({ positive_button: ThumbsUp, negative_button: ThumbsDown }).map(([name, icon]) => {
    const { text, value, accessibility_label } = object(element[name]);
    const pick = (): void => {
      setPicked(name);
      onPick({ value, text });
    };
    return (
      <IconButton
        key={name}
        icon={icon}
        label={words(accessibility_label ?? text)}
        aria-pressed={picked === name}
        onClick={pick}
      />
    );
  });
  return <>{buttons}</>;
}

export function BlockElement({ element, block }: ElementProps) {
  const surface = useContext(SurfaceContext);
  const type = string(element.type);
  const activate = (url: unknown, more: Json) =>
    confirmed(element, () => {
      openUrl(url);
      surface.act({ block_id: block.block_id, action_id: element.action_id, ...more });
    });
  const label = string(element.accessibility_label) || undefined;
  const press = (): void => activate(element.url, { value: element.value });
  const viewers = array(element.visible_to_user_ids);
  if (viewers.length > 0 && !viewers.includes(myId())) return null;
  if (type === "image") return <BlockImage look="block-thumb" of={element} />;
  if (type === "feedback_buttons")
    return <Feedback element={element} onPick={(action) => activate(undefined, action)} />;
  if (type === "icon_button")
    return (
      <IconButton icon={element.icon === "trash" ? Trash2 : Zap} label={label ?? words(element.text)} onClick={press} />
    );
  if (type === "button" || type === "workflow_button") {
    const look = element.style === "primary" || element.style === "danger" ? element.style : "";
    return (
      <Button look={`small ${look}`} aria-label={label} onClick={press}>
        <Text of={element.text} />
      </Button>
    );
  }
  if (type === "overflow") {
    const item = (option: Json) => ({
      label: words(option.text),
      act: () => activate(option.url, { selected_option: option }),
    });
    const items = objects(element.options).map(item);
    return (
      <IconButton
        icon={Ellipsis}
        label={t("More options")}
        onClick={(event) => showMenu(event, t("More options"), items)}
      />
    );
  }
  if (!ENTERED_FIELDS.has(type) && !PICKERS.has(type) && !/_select$|^checkboxes$|^radio_buttons$/.test(type)) {
    return <small class="muted">{t("This client cannot show this element.")}</small>;
  }
  // A new initial value from the app replaces what a message shows. A modal keeps the user's input.
  const initial = block.type === "input" ? "" : JSON.stringify(element[`initial_${valueName(element)}`]);
  return (
    <Stateful
      key={`${string(block.block_id)}/${string(element.action_id)}/${initial}`}
      element={element}
      block={block}
    />
  );
}

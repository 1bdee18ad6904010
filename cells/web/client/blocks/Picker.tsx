// Block Kit's date and time pickers. A browser reports each step of an entry, such as the year 0002 on the way to 2031.
// These report only the result: on Enter, on leaving the field, or when the browser's own picker has closed.

import type { JSX, TargetedKeyboardEvent } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { type Json, string } from "./json";

/** No event says that the browser's picker has closed. */
const CLOSE_POLL_MS = 100;

/** For each element: its HTML input, and the name of its value after `initial_` or `selected_`. */
export const PICKERS = new Map([
  ["datepicker", { type: "date", field: "date", min: "1000-01-01", max: "9999-12-31" }],
  ["timepicker", { type: "time", field: "time" }],
  ["datetimepicker", { type: "datetime-local", field: "date_time", min: "1970-01-02T00:00", max: "9999-12-31T23:59" }],
]);

function toText(value: unknown, isMoment: boolean): string {
  if (!isMoment || !value) return string(value);
  const moment = new Date(Number(value) * 1000);
  return new Date(moment.getTime() - moment.getTimezoneOffset() * 60_000).toJSON()?.slice(0, 16) ?? "";
}

const isOpen = (input: HTMLInputElement): boolean => CSS.supports("selector(:open)") && input.matches(":open");
const opensPicker = ({ key, altKey }: KeyboardEvent): boolean => altKey || [" ", "Enter", "F4"].includes(key);

interface PickerProps {
  element: Json;
  name: string;
  value: unknown;
  /** Whether a change goes to the app at once. Enter then does not submit the modal. */
  isDispatched: boolean;
  onChange(value: unknown): void;
}

export function Picker({ element, name, value, isDispatched, onChange }: PickerProps): JSX.Element {
  const { type, min, max } = PICKERS.get(string(element.type)) ?? {};
  const isMoment = type === "datetime-local";
  const accepted = toText(value, isMoment);
  const field = useRef<HTMLInputElement>(null);
  const entry = useRef({ isTyped: false, timer: 0, finish() {} }).current;
  useLayoutEffect(() => {
    if (field.current && field.current.value !== accepted) field.current.value = accepted;
  }, [accepted]);
  useLayoutEffect(() => () => clearTimeout(entry.timer), []);
  entry.finish = () => {
    const input = field.current;
    clearTimeout(entry.timer);
    if (input && isOpen(input)) entry.timer = window.setTimeout(() => entry.finish(), CLOSE_POLL_MS);
    else if (input?.validity.valid && input.value !== accepted) {
      const text = input.value;
      // The field shows the new value only once the user has confirmed it.
      if (element.confirm) input.value = accepted;
      onChange(text ? (isMoment ? new Date(text).getTime() / 1000 : text) : null);
    }
  };
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLInputElement>): void => {
    const input = event.currentTarget;
    const isChanged = input.value !== accepted || input.validity.badInput;
    entry.isTyped = !opensPicker(event);
    if (event.key === "Escape" && isChanged) {
      event.preventDefault();
      input.value = accepted;
    } else if (event.key === "Enter") {
      if (isChanged ? isDispatched || element.confirm : isDispatched && input.form) event.preventDefault();
      if (input.reportValidity()) entry.finish();
    }
  };
  return (
    <input
      ref={field}
      class="input picker"
      type={type as "date"}
      aria-label={name}
      autofocus={element.focus_on_load === true}
      {...{ min, max, onKeyDown }}
      onPointerDown={() => {
        entry.isTyped = false;
      }}
      onChange={({ currentTarget }) => (!entry.isTyped || isOpen(currentTarget)) && entry.finish()}
      // A field keeps the focus while another window is in front.
      onBlur={({ currentTarget }) => document.activeElement !== currentTarget && entry.finish()}
    />
  );
}

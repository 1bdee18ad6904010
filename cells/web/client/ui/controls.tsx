// Buttons and form controls.

import { type IconNode, Search } from "lucide";
import type { ButtonHTMLAttributes, ComponentChildren, InputHTMLAttributes, JSX } from "preact";
import { useId, useState } from "preact/hooks";
import { explain } from "../state/errors";
import { Icon } from "./Icon";
import { beginSaving, noteValues } from "./unsaved";

type ButtonProps = ButtonHTMLAttributes<HTMLButtonElement>;

export function Button({ look, icon, children, ...rest }: ButtonProps & { look?: string; icon?: IconNode }) {
  return (
    <button type="button" class={`button ${look ?? ""}`} {...rest}>
      {icon && <Icon of={icon} size={16} />}
      {children}
    </button>
  );
}

export function IconButton({ icon, label, ...rest }: ButtonProps & { icon: IconNode; label: string }) {
  return (
    <button type="button" aria-label={label} title={label} {...rest} class={`icon-button ${rest.class ?? ""}`}>
      <Icon of={icon} />
    </button>
  );
}

type InputProps = Omit<InputHTMLAttributes<HTMLInputElement>, "role" | "list"> & { label: string };

export function Field({ label, hint, ...rest }: InputProps & { hint?: string }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input id={id} class="input" dir="auto" aria-describedby={hint && `${id}-hint`} {...(rest as object)} />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function SearchField({ label, onText, ...rest }: InputProps & { onText?: (text: string) => void }) {
  return (
    <div class="search-field">
      <Icon of={Search} />
      <input
        type="text"
        dir="auto"
        autocomplete="off"
        aria-label={label}
        placeholder={label}
        onInput={(event) => onText?.(event.currentTarget.value)}
        {...(rest as object)}
      />
    </div>
  );
}

/** In a long form, Enter may be pressed far above the place of the error. */
const reveal = (element: HTMLElement | null): void =>
  queueMicrotask(() => element?.scrollIntoView({ block: "nearest" }));

export function FormError({ text }: { text: string }): JSX.Element {
  return (
    <p key={text} ref={reveal} class="form-error" role="alert">
      {text}
    </p>
  );
}

interface FormProps {
  submit: string;
  /** The look of the submit button. */
  look?: string;
  /** Receives the named fields. A rejection is shown in the form, which keeps its input. */
  onSubmit(values: Record<string, string>, form: HTMLFormElement): Promise<unknown>;
  children?: ComponentChildren;
}

export function Form({ submit, look = "primary", onSubmit, children }: FormProps) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const run = async (form: HTMLFormElement) => {
    if (isBusy) return;
    setBusy(true);
    setError("");
    const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
    const markSaved = beginSaving(form);
    await onSubmit(values, form).then(markSaved, (failure) => setError(explain(failure)));
    setBusy(false);
  };
  // A form with a plain button starts something, and has nothing to save.
  const note = look ? noteValues : undefined;
  return (
    <form
      class="form"
      onFocusIn={note}
      onPointerDownCapture={note}
      onKeyDownCapture={note}
      onSubmit={(event) => {
        event.preventDefault();
        void run(event.currentTarget);
      }}
    >
      {children}
      {error && <FormError text={error} />}
      <Button type="submit" look={look} aria-busy={isBusy}>
        {submit}
      </Button>
    </form>
  );
}

export function Tabs<Name extends string>(props: {
  names: Name[];
  /** The texts to show in place of the names. */
  labels?: Record<Name, string>;
  current: Name;
  onSelect(name: NoInfer<Name>): void;
}) {
  return (
    <div class="tabs">
      {props.names.map((name) => (
        <button key={name} type="button" aria-pressed={name === props.current} onClick={() => props.onSelect(name)}>
          {props.labels?.[name] ?? name}
        </button>
      ))}
    </div>
  );
}

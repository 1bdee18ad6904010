// Sections, fields and dialogs that the administration pages share.

import { Copy, type IconNode } from "lucide";
import type { ComponentChildren, InputHTMLAttributes, TextareaHTMLAttributes } from "preact";
import { useId, useState } from "preact/hooks";
import { Button, Form } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closeOverlay, copy, Dialog, show, toast } from "../ui/overlay";

interface SectionProps {
  title: string;
  hint?: ComponentChildren;
  /** Buttons beside the title. */
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export function Section({ title, hint, actions, children }: SectionProps) {
  return (
    <section class="admin-section" aria-label={title}>
      <header>
        <div>
          <h2>{title}</h2>
          {hint && <p>{hint}</p>}
        </div>
        {actions}
      </header>
      {children}
    </section>
  );
}

interface Labelled {
  label: string;
  hint?: string;
}

interface SelectProps extends Labelled {
  name?: string;
  /** The labels by value. */
  options: Record<string, string>;
  initial?: string;
  disabled?: boolean;
  /** Hides the label, for a filter in a toolbar. */
  isBare?: boolean;
  onPick?(value: string): void;
}

export function SelectField({ label, hint, options, initial, isBare, onPick, ...rest }: SelectProps) {
  const id = useId();
  const [picked, setPicked] = useState<string>();
  return (
    <div class="field">
      <label for={id} class={isBare ? "visually-hidden" : undefined}>
        {label}
      </label>
      <select
        id={id}
        class="input"
        value={picked ?? initial ?? Object.keys(options)[0]}
        aria-describedby={hint && `${id}-hint`}
        onChange={({ currentTarget: { value } }) => {
          setPicked(value);
          onPick?.(value);
        }}
        {...rest}
      >
        {Object.entries(options).map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function TextArea({ label, hint, ...rest }: Labelled & TextareaHTMLAttributes<HTMLTextAreaElement>) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea id={id} class="input" rows={4} aria-describedby={hint && `${id}-hint`} {...rest} />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

/** A checkbox, or with `type="radio"` a radio button. A form's values lack an unchecked one. */
export function Toggle({ label, hint, ...rest }: Labelled & Omit<InputHTMLAttributes<HTMLInputElement>, "role">) {
  return (
    <label class="toggle">
      <input type="checkbox" {...(rest as object)} />
      <span>
        {label}
        {hint && <small>{hint}</small>}
      </span>
    </label>
  );
}

export function CopyField({ label, value }: { label: string; value: string }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <div class="toolbar">
        <input id={id} class="input mono" readOnly value={value} onFocus={(event) => event.currentTarget.select()} />
        <Button icon={Copy} aria-describedby={id} onClick={() => copy(value, t("Copied"))}>
          {t("Copy")}
        </Button>
      </div>
    </div>
  );
}

/** A bar with a caption. Without `total`, it shows only that work is going on. */
export function Progress({ label, done, total }: { label: string; done?: number; total?: number }) {
  return (
    <div class="admin-progress">
      <progress key={!total} aria-label={label} {...(total ? { value: done ?? 0, max: total } : {})} />
      <small role="status">{label}</small>
    </div>
  );
}

export function Badge({ look = "", children }: { look?: "" | "good" | "warn" | "bad"; children: ComponentChildren }) {
  return <span class={`admin-badge ${look}`}>{children}</span>;
}

/** A name with a second line, for a table's first column. */
export function Named(props: { name: string; detail?: ComponentChildren; picture?: ComponentChildren }) {
  return (
    <span class="admin-named">
      {props.picture}
      <span class="grow">
        <strong>
          <bdi>{props.name}</bdi>
        </strong>
        {props.detail && (
          <small>
            <bdi>{props.detail}</bdi>
          </small>
        )}
      </span>
    </span>
  );
}

interface Request {
  title: string;
  /** The explanation and the fields. */
  body: ComponentChildren;
  submit: string;
  look?: "danger";
  /** The toast after success. */
  done?: string;
}

/** Opens a form in a dialog. A failure is shown there. Success closes it, unless `act` has opened another dialog. */
export function ask(request: Request, act: (values: Record<string, string>, form: HTMLFormElement) => unknown): void {
  const submit = async (values: Record<string, string>, form: HTMLFormElement) => {
    await act(values, form);
    if (form.closest("dialog")?.open) closeOverlay();
    if (request.done) toast(request.done);
  };
  show(
    <Dialog label={request.title}>
      <Form submit={request.submit} look={request.look} onSubmit={submit}>
        {typeof request.body === "string" ? <p>{request.body}</p> : request.body}
      </Form>
    </Dialog>,
  );
}

/** Shows secrets, by label, that the server returns only once. */
export function showSecrets(title: string, secrets: Record<string, string>, warnings: string[] = []): void {
  show(
    <Dialog label={title}>
      {Object.keys(secrets).length > 0 && (
        <p class="callout">{t("Copy this now and keep it secret. It is shown only once.")}</p>
      )}
      {Object.entries(secrets).map(([label, value]) => (
        <CopyField key={label} label={label} value={value} />
      ))}
      {warnings.map((warning) => (
        <p key={warning} class="muted">
          {warning}
        </p>
      ))}
      <div class="dialog-actions">
        <Button look="primary" onClick={closeOverlay}>
          {t("Done")}
        </Button>
      </div>
    </Dialog>,
  );
}

export function Emblem({ of }: { of: IconNode }) {
  return (
    <span class="emblem">
      <Icon of={of} size={16} />
    </span>
  );
}

/** Values by label. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="admin-facts">
      {Object.entries(of).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

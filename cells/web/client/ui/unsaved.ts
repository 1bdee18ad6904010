// Knows which forms have input that has not been submitted.

/** Each form's values when the user turned to it. A form that loads or resets its own values is therefore unchanged. */
const valuesBefore = new WeakMap<HTMLFormElement, string>();

const valuesOf = (form: HTMLFormElement): string => JSON.stringify([...new FormData(form)]);

/** Call it before each action of the user's in a form. */
export function noteValues({ currentTarget: form }: { currentTarget: HTMLFormElement }): void {
  if (!valuesBefore.has(form)) valuesBefore.set(form, valuesOf(form));
}

/** Call it when a form is submitted, and its result after a success. Input that came in between stays unsaved. */
export function beginSaving(form: HTMLFormElement): () => void {
  const submitted = valuesOf(form);
  let hasInput = false;
  const note = (): void => {
    hasInput = true;
  };
  form.addEventListener("input", note, { once: true });

  return () => {
    if (hasInput && valuesBefore.has(form)) valuesBefore.set(form, submitted);
    else valuesBefore.delete(form);
  };
}

export const hasUnsavedInput = (scope: ParentNode | null): boolean =>
  [...(scope?.querySelectorAll("form") ?? [])].some(
    (form) => valuesBefore.has(form) && valuesBefore.get(form) !== valuesOf(form),
  );

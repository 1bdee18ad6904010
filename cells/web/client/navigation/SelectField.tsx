import type { JSX } from "preact";
import { useId } from "preact/hooks";

interface Props {
  label: string;
  options: [value: string, label: string][];
  value: string;
  onSelect(value: string): void;
}

export function SelectField({ label, options, value, onSelect }: Props): JSX.Element {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} class="input" value={value} onChange={(event) => onSelect(event.currentTarget.value)}>
        {options.map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

// The form that names an object in a workspace.

import type { ComponentChildren } from "preact";
import { useLoaded } from "../../client/ui/states";
import { workspaces } from "../state/api";

interface LookupProps {
  /** The id of the workspace that is chosen at first. */
  workspace?: string;
  onSubmit(field: (name: string) => string): void;
  children: ComponentChildren;
}

export function Lookup({ workspace, onSubmit, children }: LookupProps) {
  const { value: all, placeholder } = useLoaded(workspaces, []);
  if (!all) return placeholder;
  return (
    <form
      class="lookup"
      onSubmit={(event) => {
        event.preventDefault();
        const values = new FormData(event.currentTarget);
        onSubmit((name) => String(values.get(name) ?? "").trim());
      }}
    >
      <select key={workspace} class="input" name="workspace" aria-label="Workspace">
        {all.map(({ id, name }) => (
          <option key={id} value={id} selected={id === workspace || undefined}>
            {name}
          </option>
        ))}
      </select>
      {children}
    </form>
  );
}

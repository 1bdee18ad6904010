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
  const { value: first, placeholder } = useLoaded(workspaces, []);
  if (!first) return placeholder;
  return (
    <form
      class="lookup"
      onSubmit={(event) => {
        event.preventDefault();
        const values = new FormData(event.currentTarget);
        onSubmit((name) => String(values.get(name) ?? "").trim());
      }}
    >
      {first.next ? (
        <input
          key={workspace}
          class="input"
          name="workspace"
          aria-label="Workspace"
          placeholder="Workspace name or id"
          defaultValue={workspace}
          required
        />
      ) : (
        <select key={workspace} class="input" name="workspace" aria-label="Workspace">
          {first.workspaces.map(({ id, name }) => (
            <option key={id} value={id} selected={id === workspace || undefined}>
              {name}
            </option>
          ))}
        </select>
      )}
      {children}
    </form>
  );
}

// The message or modal that contains interactive elements, and the values that the user has entered in it.

import { createContext } from "preact";
import { api } from "../state/http";
import { reporting } from "../ui/overlay";
import type { Json } from "./json";

export class Surface {
  /** By block id and action id, in the form that apps receive. */
  private readonly values = new Map<string, Map<string, Json>>();

  constructor(readonly container: Json) {}

  set(blockId: string, actionId: string, value: Json | undefined): void {
    const block = this.values.get(blockId) ?? new Map();
    if (value) block.set(actionId, value);
    else block.delete(actionId);
    if (block.size > 0) this.values.set(blockId, block);
    else this.values.delete(blockId);
  }

  valuesOf(blockId: string): Json[] {
    return [...(this.values.get(blockId)?.values() ?? [])];
  }

  state(): Json {
    return { values: Object.fromEntries([...this.values].map(([id, block]) => [id, Object.fromEntries(block)])) };
  }

  act(action: Json): void {
    reporting(api("blocks.actions", { container: this.container, actions: [action], state: this.state() }));
  }
}

export const SurfaceContext = createContext(new Surface({}));

import type { ComponentChildren, JSX } from "preact";
import { useSideways } from "../ui/overflow";

/** A table that scrolls sideways instead of breaking its words. */
export function WideTable({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <div ref={useSideways<HTMLDivElement>(children)} class="wide-table">
      <table>{children}</table>
    </div>
  );
}

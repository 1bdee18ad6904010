// Small elements that several screens use.

import { Copy } from "lucide";
import type { ComponentChildren } from "preact";
import { IconButton } from "../../client/ui/controls";
import { copy } from "../../client/ui/overlay";
import { nodeColor } from "../charts/colors";

export type Tone = "good" | "warning" | "critical" | "neutral";

export const Pill = ({ tone, children }: { tone: Tone; children: ComponentChildren }) => (
  <span class={`pill ${tone}`}>{children}</span>
);

export const NodeName = ({ node }: { node: string }) => (
  <span class="node-name">
    <i style={{ background: nodeColor(node) }} />
    {node}
  </span>
);

export function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <code>{text}</code>
      <IconButton icon={Copy} label="Copy the command" onClick={() => copy(text, "Copied")} />
    </div>
  );
}

export function Panel({
  title,
  aside,
  children,
}: {
  title: string;
  aside?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="panel" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {aside && <small>{aside}</small>}
      </header>
      {children}
    </section>
  );
}

export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Table({ head, rows, empty = "None" }: { head: string[]; rows: ComponentChildren[][]; empty?: string }) {
  if (rows.length === 0) return <p class="note">{empty}</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a wide table scrolls, which must be possible by keyboard.
    <div class="table" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {head.map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={at}>
              {row.map((value, column) => (
                <td key={head[column]}>{value}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

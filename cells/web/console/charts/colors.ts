import { cluster } from "../state/cluster";

const HUES = [255, 160, 60, 330, 205, 25, 120, 295];

/** Returns a node's colour, which is the same on the map, among the slots and in a trace. */
export function nodeColor(node: string): string {
  const at = cluster.value?.status.nodes.findIndex((row) => row.node === node) ?? -1;
  if (at < 0) return "var(--line-strong)";
  const round = Math.floor(at / HUES.length);
  return `oklch(${[70, 56, 82][round % 3]}% 0.13 ${(HUES[at % HUES.length] ?? 0) + round * 9})`;
}

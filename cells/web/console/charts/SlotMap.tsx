// All slots in the colours of their owners. The 16 slots of a block form a square.

import { useMemo, useState } from "preact/hooks";
import type { Slots } from "../state/api";
import { nodeColor } from "./colors";

const BLOCK_SIDE = 4;
const BLOCK_SLOTS = BLOCK_SIDE ** 2;
const COLUMNS = 32;
/** The distance between the corners of two blocks, which leaves a gap. */
const PITCH = BLOCK_SIDE + 0.7;

function square(slot: number): string {
  const [block, within] = [Math.floor(slot / BLOCK_SLOTS), slot % BLOCK_SLOTS];
  const x = (block % COLUMNS) * PITCH + (within % BLOCK_SIDE);
  const y = Math.floor(block / COLUMNS) * PITCH + Math.floor(within / BLOCK_SIDE);
  return `M${x.toFixed(1)} ${y.toFixed(1)}h1v1h-1z`;
}

function slotAt(x: number, y: number): number {
  const within = (position: number) => Math.min(BLOCK_SIDE - 1, Math.floor(position % PITCH));
  return (Math.floor(y / PITCH) * COLUMNS + Math.floor(x / PITCH)) * BLOCK_SLOTS + within(y) * BLOCK_SIDE + within(x);
}

/** `highlighted` names the node whose slots stand out. */
export function SlotMap({ slots, highlighted }: { slots: Slots; highlighted?: string }) {
  const [pointed, setPointed] = useState<number>();
  const ownerOf = (slot: number) => slots.nodes[slots.owners[slot] ?? -1];
  const outlines = useMemo(() => {
    const byOwner = new Map<string | undefined, string>();
    for (const slot of slots.owners.keys())
      byOwner.set(ownerOf(slot), (byOwner.get(ownerOf(slot)) ?? "") + square(slot));
    return [...byOwner];
  }, [slots]);
  const [width, height] = [COLUMNS * PITCH, (slots.owners.length / BLOCK_SLOTS / COLUMNS) * PITCH];
  const owned = slots.owners.filter((owner) => owner !== null).length;
  const summary = `${owned.toLocaleString("en")} of ${slots.owners.length.toLocaleString("en")} owned`;
  return (
    <section class="panel" aria-label="Slots">
      <header>
        <h2>Slots</h2>
        <small>
          {pointed === undefined
            ? summary
            : `Slot ${pointed} in block ${Math.floor(pointed / BLOCK_SLOTS)}: ${ownerOf(pointed) ?? "no owner"}`}
        </small>
      </header>
      <svg
        class="slot-map"
        viewBox={`0 0 ${width} ${height}`}
        role="img"
        aria-label={`Slots by owner: ${summary}`}
        onPointerMove={(event) => {
          const box = event.currentTarget.getBoundingClientRect();
          const scale = width / box.width;
          const slot = slotAt((event.clientX - box.left) * scale, (event.clientY - box.top) * scale);
          setPointed(slot in slots.owners ? slot : undefined);
        }}
        onPointerLeave={() => setPointed(undefined)}
      >
        {outlines.map(([owner, outline]) => (
          <path
            key={owner}
            d={outline}
            data-owner={owner}
            style={{
              fill: owner ? nodeColor(owner) : "var(--danger-solid)",
              opacity: highlighted && highlighted !== owner ? 0.15 : 1,
            }}
          />
        ))}
      </svg>
    </section>
  );
}

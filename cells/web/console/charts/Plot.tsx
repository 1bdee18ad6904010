// A card with the current values of some series, and their history as lines.

import { useState } from "preact/hooks";
import { HISTORY_MS, samples } from "../state/cluster";
import { clock } from "../state/format";
import type { Sample } from "../state/samples";

const WIDTH = 600;
const HEIGHT = 100;
/** The time axis grows through these spans as the history fills. */
const SPANS_MS = [60_000, 120_000, 300_000, HISTORY_MS];
/** A line is broken where no sample was taken for this long. */
const GAP_MS = 90_000;

interface PlotProps {
  title: string;
  series: { label: string; key: Exclude<keyof Sample, "atMs"> }[];
  format(value: number | undefined): string;
  /** The smallest top of the value axis. */
  topMin: number;
}

/** Returns the smallest round number that is not below a value and has a round half. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 4, 6, 8].find((step) => step * power >= value) ?? 10) * power;
}

/** Splits a series into the runs of samples that a line connects. */
function runs(all: Sample[], key: keyof Sample): Sample[][] {
  const found: Sample[][] = [];
  for (const [at, sample] of all.entries()) {
    const previous = all[at - 1];
    if (sample[key] === undefined) continue;
    if (previous?.[key] === undefined || sample.atMs - previous.atMs > GAP_MS) found.push([]);
    found.at(-1)?.push(sample);
  }
  return found;
}

export function Plot({ title, series, format, topMin }: PlotProps) {
  const [pointer, setPointer] = useState<number>();
  const all = samples.value;
  const endMs = all.at(-1)?.atMs ?? 0;
  const spanMs = SPANS_MS.find((span) => span >= endMs - (all[0]?.atMs ?? 0)) ?? HISTORY_MS;
  const top = roundUp(Math.max(topMin, ...series.flatMap(({ key }) => all.map((sample) => sample[key] ?? 0))));
  const x = (sample?: Sample) => WIDTH * (1 - (endMs - (sample?.atMs ?? 0)) / spanMs);
  const distance = (sample: Sample) => Math.abs(x(sample) - (pointer ?? WIDTH));
  const shown = all.toSorted((one, other) => distance(one) - distance(other))[0];
  const points = (run: Sample[], key: keyof Sample) =>
    run.map((sample) => `${x(sample).toFixed(1)} ${(HEIGHT * (1 - (sample[key] ?? 0) / top)).toFixed(1)}`).join("L");
  return (
    <section class="panel plot" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {pointer !== undefined && shown && <small>{clock(shown.atMs)} UTC</small>}
      </header>
      <dl>
        {series.map(({ label, key }, at) => (
          <div key={key} class={`series-${at}`}>
            <dt>{label}</dt>
            <dd>{format(shown?.[key])}</dd>
          </div>
        ))}
      </dl>
      <div class="plot-area">
        <div class="axis-y" aria-hidden="true">
          <span>{format(top)}</span>
          <span>{format(top / 2)}</span>
          <span>0</span>
        </div>
        <svg
          viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title} over the last ${spanMs / 60_000} min`}
          onPointerMove={(event) => {
            const { left, width } = event.currentTarget.getBoundingClientRect();
            setPointer((WIDTH * (event.clientX - left)) / width);
          }}
          onPointerLeave={() => setPointer(undefined)}
        >
          <path class="grid" d={[0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("")} />
          {series.map(({ key }, at) => (
            <g key={key} class={`series-${at}`}>
              {at === 0 && (
                <path
                  class="area"
                  d={runs(all, key)
                    .map((run) => `M${points(run, key)}V${HEIGHT}H${x(run[0])}z`)
                    .join("")}
                />
              )}
              <path
                class="line"
                d={runs(all, key)
                  .map((run) => `M${points(run, key)}h0`)
                  .join("")}
              />
            </g>
          ))}
          {pointer !== undefined && <path class="cursor" d={`M${x(shown)} 0V${HEIGHT}`} />}
        </svg>
        <div class="axis-x" aria-hidden="true">
          <span>{spanMs / 60_000} min ago</span>
          <span>now</span>
        </div>
      </div>
    </section>
  );
}

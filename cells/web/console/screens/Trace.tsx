// One message's way from its sender to the last socket, as a waterfall.

import { ChartNoAxesGantt } from "lucide";
import { Button, SearchField } from "../../client/ui/controls";
import { Empty, useLoaded } from "../../client/ui/states";
import { nodeColor } from "../charts/colors";
import { run } from "../state/api";
import { duration, plural, utc } from "../state/format";
import { go, link, path } from "../state/router";
import { Lookup } from "./Lookup";
import { Facts, NodeName, Panel } from "./parts";

const TICKS = [0, 0.25, 0.5, 0.75, 1];
const MEANINGS: Record<string, string> = {
  post: "received until acknowledged",
  append: "sequenced until durable",
  deliver: "durable until the last write",
  enqueue: "relayed until queued",
  push: "queued until the last write",
};

interface Span {
  name: string;
  node: string;
  parent: number | null;
  start_us: number;
  end_us: number;
  counts: { gateways?: number; sessions?: number };
}

interface Found {
  channel: string;
  ts: string;
  spans: Span[];
  silent: string[];
  clocks: { node: string; ahead_us: number; unsure_us: number }[];
}

function Waterfall({ spans, startUs, totalUs }: { spans: Span[]; startUs: number; totalUs: number }) {
  const depth = (span?: Span): number => (span ? 1 + depth(spans[span.parent ?? -1]) : -1);
  const share = (us: number) => `${(100 * us) / totalUs}%`;
  return (
    <div class="waterfall">
      <div class="ticks" aria-hidden="true">
        {TICKS.map((tick) => (
          <span key={tick}>{duration(tick * totalUs)}</span>
        ))}
      </div>
      <ol>
        {spans.map((span) => {
          const { gateways, sessions } = span.counts;
          const many =
            gateways === undefined
              ? sessions !== undefined && plural(sessions, "session")
              : plural(gateways, "gateway");
          return (
            <li key={`${span.name} ${span.node}`} aria-label={`${span.name} on ${span.node}`}>
              <span class="grow" style={{ paddingLeft: depth(span) * 14 }}>
                <strong>
                  {span.name} {many && <span class="muted">to {many}</span>}
                </strong>
                <small>{MEANINGS[span.name]}</small>
              </span>
              <NodeName node={span.node} />
              <span class="track" title={`Starts after ${duration(span.start_us - startUs)}`}>
                <i
                  style={{
                    left: share(span.start_us - startUs),
                    width: share(span.end_us - span.start_us),
                    background: nodeColor(span.node),
                  }}
                />
              </span>
              <b>{duration(span.end_us - span.start_us)}</b>
            </li>
          );
        })}
      </ol>
    </div>
  );
}

function Result({ workspace, message }: { workspace: string; message: string }) {
  const { value, placeholder } = useLoaded(() => run<{ trace: Found }>("cluster.trace", { workspace, message }), []);
  if (!value) return placeholder;
  const { channel, ts, spans, silent, clocks } = value.trace;
  if (spans.length === 0) return <Empty icon={ChartNoAxesGantt} title="Too little is left of this trace" />;
  const startUs = Math.min(...spans.map((span) => span.start_us));
  const totalUs = Math.max(startUs + 1, ...spans.map((span) => span.end_us)) - startUs;
  const deliveries = spans.filter((span) => span.name === "deliver");
  const skewed = clocks.filter((clock) => Math.abs(clock.ahead_us) > clock.unsure_us);
  return (
    <Panel title={`Message ${ts}`}>
      <Facts
        of={{
          Channel: <a href={link("inspect", workspace, "channel", channel)}>{channel}</a>,
          "Start (UTC)": utc(startUs),
          "End to end": duration(totalUs),
          Gateways: deliveries.length,
          Sessions: deliveries.reduce((total, span) => total + (span.counts.sessions ?? 0), 0),
        }}
      />
      <Waterfall spans={spans} startUs={startUs} totalUs={totalUs} />
      {silent.length > 0 && <p class="callout">No spans from {silent.join(", ")}, which did not respond.</p>}
      {skewed.map(({ node, ahead_us }) => (
        <p key={node} class="note">
          The clock of {node} is {duration(Math.abs(ahead_us))} {ahead_us > 0 ? "ahead" : "behind"}. Its times are
          corrected.
        </p>
      ))}
    </Panel>
  );
}

/** Turns a permalink into CHANNEL/TS, which the audit log can store. */
const reference = (text: string) =>
  text.replace(/^.*\/archives\/(\w+)\/p(\d+)(\d{6}).*$/, "$1/$2.$3").replace(/^#/, "");

export function Trace() {
  const [, workspace, message] = path.value;
  return (
    <>
      <Lookup workspace={workspace} onSubmit={(field) => go("trace", field("workspace"), reference(field("message")))}>
        <SearchField name="message" label="A message's link, or CHANNEL/TS" required />
        <Button type="submit" look="primary">
          Trace
        </Button>
      </Lookup>
      {workspace && message ? (
        <Result key={path.value.join("/")} workspace={workspace} message={message} />
      ) : (
        <Empty icon={ChartNoAxesGantt} title="Follow one message">
          <p>Paste a message's link, or inspect a channel and choose one of its newest messages.</p>
        </Empty>
      )}
    </>
  );
}

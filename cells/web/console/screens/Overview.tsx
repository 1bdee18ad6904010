// The cluster at a glance: its health, load, nodes and slots.

import { CircleCheck, TriangleAlert } from "lucide";
import { useState } from "preact/hooks";
import { Icon } from "../../client/ui/Icon";
import { Skeleton } from "../../client/ui/states";
import { Plot } from "../charts/Plot";
import { SlotMap } from "../charts/SlotMap";
import type { Status } from "../state/api";
import { cluster, failures, health } from "../state/cluster";
import { count, duration, plural } from "../state/format";
import { issuesOf } from "../state/remedies";
import { link } from "../state/router";
import { ClusterMap } from "./ClusterMap";
import { Homes } from "./Homes";
import { Panel, Pill, Table } from "./parts";

function Verdict({ status }: { status: Status }) {
  const issues = issuesOf(health.value?.troubles ?? []);
  const [worst] = issues;
  const down = status.nodes.filter((row) => row.state !== "up").length;
  const up = `${status.nodes.length - down} of ${plural(status.nodes.length, "node")} up`;
  const failure = failures.value.status ?? failures.value.health;
  const isKnown = health.value && !failure;
  const tone = !isKnown ? "neutral" : !worst && !down ? "good" : worst?.isCritical ? "critical" : "warning";
  const verdict = worst ? plural(issues.length, "issue") : down ? "Not every node is up" : "The cluster is healthy";
  return (
    <a class={`verdict ${tone}`} href={link("health")}>
      <Icon of={tone === "good" ? CircleCheck : TriangleAlert} />
      <strong>{isKnown ? verdict : failure ? "This page is out of date" : "Checking the health"}</strong>
      <span class="grow">{failure ?? worst?.problem}</span>
      <small>{up}</small>
    </a>
  );
}

function StoringRegions() {
  const regions = health.value?.storing_regions;
  if (!regions) return null;
  return (
    <Panel title="Other storing regions">
      <Table
        head={["Region", "State", "Lag", "Standby for", "Unfinished", "Copies here"]}
        rows={regions.map((row) => [
          row.region,
          <Pill key="state" tone={row.reachable ? "good" : "critical"}>
            {row.reachable ? "reachable" : "unreachable"}
          </Pill>,
          duration(row.reachable && row.lag_ms !== null ? row.lag_ms * 1000 : undefined),
          plural(row.standby_for, "workspace"),
          count(row.unfinished),
          count(row.copies_here),
        ])}
      />
    </Panel>
  );
}

export function Overview() {
  const [highlighted, highlight] = useState<string>();
  if (!cluster.value) return <Skeleton />;
  const { status, slots, before } = cluster.value;
  return (
    <>
      <Verdict status={status} />
      <div class="plots">
        <Plot title="Connections" format={count} topMin={10} series={[{ label: "Open", key: "connections" }]} />
        <Plot
          title="Throughput"
          format={count}
          topMin={10}
          series={[
            { label: "Deliveries/s", key: "deliveries" },
            { label: "Events/s", key: "events" },
          ]}
        />
        <Plot
          title="Tail latency"
          format={duration}
          topMin={10_000}
          series={[
            { label: "Delivery p99", key: "deliveryP99Us" },
            { label: "Persist p99", key: "persistP99Us" },
            { label: "Delivery p50", key: "deliveryP50Us" },
          ]}
        />
      </div>
      <ClusterMap status={status} before={before} highlight={highlight} />
      <StoringRegions />
      <div class="columns wide-first">
        <SlotMap slots={slots} highlighted={highlighted} />
        <Panel title="Busiest channels">
          <Table
            head={["Channel", "Workspace", "Events/s"]}
            empty="No channel has had an event in the last seconds."
            rows={status.hot_spots.channels.slice(0, 5).map((row) => [
              row.id.includes(":") ? (
                row.name
              ) : (
                <a key="name" href={link("inspect", row.workspace_id, "channel", row.id)}>
                  {row.name}
                </a>
              ),
              row.workspace,
              count(row.per_s),
            ])}
          />
        </Panel>
      </div>
      {health.value?.storing_regions && <Homes peers={health.value.storing_regions} />}
    </>
  );
}

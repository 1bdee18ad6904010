// The cluster's issues, each with its remedy.

import { CircleCheck } from "lucide";
import { RequestError } from "../../client/state/http";
import { Empty, Failure, Skeleton } from "../../client/ui/states";
import { failures, health, refresh } from "../state/cluster";
import { issuesOf } from "../state/remedies";
import { MoveButton } from "./Drain";
import { Command, Panel, Pill } from "./parts";

export function Health() {
  const failure = failures.value.health;
  if (failure) return <Failure error={new RequestError("unreachable", failure)} retry={refresh} />;
  if (!health.value) return <Skeleton />;
  const { troubles, hot_spots } = health.value;
  return (
    <>
      {troubles.length === 0 && (
        <Empty icon={CircleCheck} title="The cluster is healthy">
          <p>The checks cover regions, cells, nodes, slots, the store, disks, clocks and certificates.</p>
        </Empty>
      )}
      {issuesOf(troubles).map(({ problem, remedy, isCritical, command, move }) => (
        <article key={problem} class={`panel issue ${isCritical ? "critical" : "warning"}`}>
          <header>
            <Pill tone={isCritical ? "critical" : "warning"}>{isCritical ? "critical" : "warning"}</Pill>
            <h2>{problem}</h2>
          </header>
          <p>{remedy}</p>
          {(move || command) && (
            <div class="toolbar">
              {move && <MoveButton look="primary" {...move} />}
              {command && <Command text={command} />}
            </div>
          )}
        </article>
      ))}
      {hot_spots.warnings.length > 0 && (
        <Panel title="Hot spots" aside="A hot spot is not a fault">
          <ul class="list">
            {hot_spots.warnings.map((warning) => (
              <li key={warning}>{warning}</li>
            ))}
          </ul>
        </Panel>
      )}
    </>
  );
}

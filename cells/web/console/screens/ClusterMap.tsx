// Regions, their cells and their nodes, each with its state and the button that drains it.

import { Globe } from "lucide";
import { Icon } from "../../client/ui/Icon";
import type { CellRow, NodeRow, RegionRow, Status } from "../state/api";
import { count, plural, uptime } from "../state/format";
import { type Reading, rate } from "../state/samples";
import { MoveButton } from "./Drain";
import { NodeName, Pill, type Tone } from "./parts";

const STATES: Record<string, [string, Tone]> = {
  up: ["up", "good"],
  leaving: ["leaving", "warning"],
  gray: ["degraded", "warning"],
  gone: ["dead", "critical"],
  no_link: ["no link", "critical"],
};

interface MapProps {
  status: Status;
  before?: Reading;
  highlight(node?: string): void;
}

/** A store node may announce a cell's name, but the cell counts only its members and gateways. */
function nodesOf(status: Status, cell: CellRow): NodeRow[] {
  const announced = status.nodes.filter((row) => row.cell === cell.cell);
  const members = announced.filter((row) => row.is_member);
  return members.length === cell.nodes ? members : announced;
}

const Drained = ({ percent }: { percent: number }) =>
  percent > 0 ? <Pill tone="warning">{percent < 100 ? `${percent} % drained` : "drained"}</Pill> : null;

function NodeTile({ row, canMove, before, highlight }: Omit<MapProps, "status"> & { row: NodeRow; canMove: boolean }) {
  const [state, tone] = STATES[row.state] ?? [row.state, "critical"];
  const isDrained = row.drain_percent === 100;
  return (
    <li
      class={`node ${tone}`}
      aria-label={row.node}
      onPointerEnter={() => highlight(row.slots > 0 ? row.node : undefined)}
      onPointerLeave={() => highlight(undefined)}
    >
      <header title={row.uptime_ms ? `Version ${row.version}, up for ${uptime(row.uptime_ms)}` : undefined}>
        <NodeName node={row.node} />
        {isDrained && row.state === "up" ? <Drained percent={100} /> : <Pill tone={tone}>{state}</Pill>}
        {canMove && <MoveButton look="quiet" target={row.node} isDrain={!isDrained} />}
      </header>
      <p>
        <span>
          <b>{count(row.slots)}</b> slots
        </span>
        <span>
          <b>{count(row.sessions)}</b> {row.sessions === 1 ? "client" : "clients"}
        </span>
        <span>
          <b>{count(rate(before, row, "ordered"))}</b> events/s
        </span>
      </p>
    </li>
  );
}

function Cell({ cell, canMove, status, ...tile }: MapProps & { cell: CellRow; canMove: boolean }) {
  const nodes = nodesOf(status, cell);
  const canMoveCell = canMove && status.cells.length > 1;
  const canMoveNodes = canMove && (status.cells.length > 1 || nodes.length > 1) && cell.drain_percent < 100;
  return (
    <section class="cell" aria-label={cell.cell}>
      <header>
        <h3>{cell.cell}</h3>
        <Drained percent={cell.drain_percent} />
        <small class="grow">
          {cell.up}/{cell.nodes} up
        </small>
        {canMoveCell && cell.drain_percent < 100 && <MoveButton look="quiet" target={cell.cell} isDrain />}
        {canMoveCell && cell.drain_percent > 0 && <MoveButton look="quiet" target={cell.cell} isDrain={false} />}
      </header>
      <ul>
        {nodes.map((row) => (
          <NodeTile key={row.node} row={row} canMove={canMoveNodes} {...tile} />
        ))}
      </ul>
    </section>
  );
}

function Region({ region, ...map }: MapProps & { region: RegionRow }) {
  const { status } = map;
  const isHere = (row: { region?: string | null }) => (row.region ? row.region === region.region : region.is_home);
  const cells = status.cells.filter(isHere);
  const inCells = new Set(status.cells.flatMap((cell) => nodesOf(status, cell)));
  const others = status.nodes.filter((row) => isHere(row) && !inCells.has(row));
  const hasOthers = (status.regions?.length ?? 0) > 1;
  return (
    <section class="panel region" aria-label={region.region}>
      <header>
        <Icon of={Globe} size={16} />
        <h2>{region.region}</h2>
        {hasOthers && region.is_home && <Pill tone="neutral">home</Pill>}
        <Drained percent={region.drain_percent} />
        <span class="grow muted">{plural(cells.length, "cell")}</span>
        {others.map((row) => (
          <span key={row.node} class="outside">
            {row.node}
            <Pill tone={STATES[row.state]?.[1] ?? "critical"}>{STATES[row.state]?.[0] ?? row.state}</Pill>
          </span>
        ))}
        {hasOthers && <MoveButton look="quiet" target={region.region} isDrain={region.drain_percent === 0} />}
      </header>
      <div class="cells">
        {cells.map((cell) => (
          <Cell key={cell.cell} cell={cell} canMove={region.drain_percent === 0} {...map} />
        ))}
      </div>
    </section>
  );
}

export function ClusterMap(map: MapProps) {
  const regions = map.status.regions ?? [{ region: "Cluster", is_home: true, drain_percent: 0 }];
  return (
    <>
      {regions.map((region) => (
        <Region key={region.region} region={region} {...map} />
      ))}
    </>
  );
}

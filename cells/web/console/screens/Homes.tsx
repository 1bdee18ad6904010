// The home, standby and lag of each workspace that this region stores.

import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../client/ui/controls";
import { useLoaded } from "../../client/ui/states";
import { type Health, run } from "../state/api";
import { duration } from "../state/format";
import { link } from "../state/router";
import { Panel, Pill, Table } from "./parts";

type Peers = NonNullable<Health["storing_regions"]>;

interface Home {
  workspace: string;
  name: string | null;
  home: string;
  standby: string | null;
  mode: string | null;
  state: string;
}

const TONES: Record<string, "good" | "neutral" | "critical"> = { ready: "good", none: "neutral", diverged: "critical" };

function row({ workspace, name, home, standby, mode, state }: Home, peers: Peers): ComponentChildren[] {
  const [otherHome, otherStandby] = [home, standby].map((id) => peers.find(({ region }) => region === id));
  // The bound between two regions covers only their ready workspaces.
  const lagMs = state !== "ready" ? null : otherHome ? otherHome.copies_lag_ms : otherStandby?.lag_ms;
  return [
    // Only its home can inspect a workspace.
    otherHome ? (
      name || workspace
    ) : (
      <a key="name" href={link("inspect", workspace)}>
        {name || workspace}
      </a>
    ),
    home,
    standby ?? "–",
    mode ?? "–",
    <Pill key="state" tone={TONES[state] ?? "warning"}>
      {state}
    </Pill>,
    duration(typeof lagMs === "number" ? lagMs * 1000 : undefined),
  ];
}

/** Shows one page, and reads it again after each health check. */
export function Homes({ peers }: { peers: Peers }): JSX.Element {
  const [cursors, setCursors] = useState<string[]>([]);
  const after = cursors.at(-1);
  const load = () => run<{ workspaces: Home[]; next?: string }>("region.workspaces", { after });
  const { value, placeholder } = useLoaded(load, [after, peers]);
  const next = value?.next;
  return (
    <Panel title="Homes and standbys">
      {value ? (
        <Table
          head={["Workspace", "Home", "Standby", "Mode", "State", "Lag"]}
          empty="This region stores no workspace."
          rows={value.workspaces.map((home) => row(home, peers))}
        />
      ) : (
        placeholder
      )}
      {after && (
        <Button look="small more" onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous page
        </Button>
      )}
      {next && next !== after && (
        <Button look="small more" onClick={() => setCursors([...cursors, next])}>
          Next page
        </Button>
      )}
    </Panel>
  );
}

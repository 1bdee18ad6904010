// Drains and undrains. The dialog shows a dry run first, and then the progress of the order.

import { useEffect, useState } from "preact/hooks";
import { explain } from "../../client/state/errors";
import { Button, Tabs } from "../../client/ui/controls";
import { closeOverlay, Dialog, show } from "../../client/ui/overlay";
import { run } from "../state/api";
import { cluster, refresh } from "../state/cluster";
import { plural } from "../state/format";
import { NodeName, Table } from "./parts";

const POLL_MS = 300;
/** How long to wait for the gateways once the slots have moved, as `waggle cluster drain` does. */
const GATEWAY_WAIT_MS = 6000;
const PERCENTS = [10, 25, 50, 100];

interface Move {
  target: string;
  isDrain: boolean;
}

interface Order {
  slots: number;
  version: number;
  moves: { from: string | null; to: string; to_cell: string | null; slots: number }[];
  /** For a region: the one that takes its clients, and their number. */
  next?: string | null;
  connections?: number;
}

interface Left {
  version: number;
  percent: number | null;
  slots: number;
  connections?: number;
  behind?: string[];
  unreachable?: string[];
}

const send = async ({ target, isDrain }: Move, more: object) =>
  (await run<{ order: Order }>(isDrain ? "cluster.drain" : "cluster.undrain", { target, ...more })).order;

/** Polls until the order's work has moved, or until another operator has ended the drain. */
function useProgress({ target, isDrain }: Move, order: Order) {
  const [state, setState] = useState<{ left?: Left; end?: "done" | "cancelled"; error?: string }>({});
  useEffect(() => {
    let isOpen = true;
    void (async () => {
      let slotsMovedAt: number | undefined;
      while (isOpen) {
        try {
          const { left } = await run<{ left: Left }>("cluster.moves", isDrain ? { target } : {});
          // A node that has not read the order yet reports on an older one.
          if (left.version >= order.version) {
            if (left.slots === 0) slotsMovedAt ??= Date.now();
            const isLate = Date.now() - (slotsMovedAt ?? Date.now()) > GATEWAY_WAIT_MS;
            const isDone = left.slots === 0 && (isLate || (!left.connections && !left.behind?.length));
            const end = left.percent === 0 ? "cancelled" : isDone ? "done" : undefined;
            setState({ left, end });
            if (end) return refresh();
          }
        } catch (error) {
          setState(({ left }) => ({ left, error: explain(error) }));
        }
        await new Promise((resume) => setTimeout(resume, POLL_MS));
      }
    })();
    return () => {
      isOpen = false;
    };
  }, []);
  return state;
}

function Progress({ order, percent, ...move }: Move & { order: Order; percent: number }) {
  const { left, end, error } = useProgress(move, order);
  const total = Math.max(order.slots, left?.slots ?? 0);
  const moved = total - (left?.slots ?? total);
  const silent = [...(left?.unreachable ?? []), ...(left?.behind ?? [])];
  const result = move.isDrain ? `is ${percent < 100 ? `${percent} % ` : ""}drained` : "is no longer drained";
  const headings = { done: `${move.target} ${result}`, cancelled: "Another operator has ended this drain" };
  return (
    <>
      <strong role="status">{end ? headings[end] : left?.slots === 0 ? "Moving clients" : "Moving slots"}</strong>
      <progress aria-label="Progress" max={total + 1} value={moved + Number(end === "done")} />
      <p class="muted">
        {total > 0 && `${moved.toLocaleString("en")} of ${plural(total, "slot")} moved. `}
        {left?.connections ? `${plural(left.connections, "connection")} still to move. ` : ""}
        {end &&
          silent.length > 0 &&
          `No confirmation from ${silent.join(", ")}: clients there move when they reconnect.`}
        {!end && "The order stays in force if you close this dialog."}
      </p>
      {error && <p class="form-error">The progress is unknown: {error}</p>}
      <div class="dialog-actions">
        <Button look={end ? "primary" : ""} onClick={closeOverlay}>
          {end ? "Done" : "Hide"}
        </Button>
      </div>
    </>
  );
}

function Plan({ plan }: { plan: Order }) {
  return (
    <>
      <p class="callout">
        Dry run: {plural(plan.slots, "slot")} would move.
        {plan.next &&
          plan.connections !== undefined &&
          ` ${plural(plan.connections, "client")} would go to ${plan.next}.`}{" "}
        Nothing has changed yet.
      </p>
      {plan.moves.length > 0 && (
        <Table
          head={["From", "To", "Cell", "Slots"]}
          rows={plan.moves.map(({ from, to, to_cell, slots }) => [
            from ? <NodeName key="from" node={from} /> : "no owner",
            <NodeName key="to" node={to} />,
            to_cell,
            slots.toLocaleString("en"),
          ])}
        />
      )}
    </>
  );
}

function MoveDialog(move: Move) {
  const [percent, setPercent] = useState(100);
  const [state, setState] = useState<{ plan?: Order; order?: Order; error?: string }>({});
  const share = move.isDrain ? { percent } : {};
  const fail = (error: unknown) => setState({ error: explain(error) });
  useEffect(() => {
    let isCurrent = true;
    setState({});
    send(move, { ...share, dry_run: true }).then(
      (plan) => isCurrent && setState({ plan }),
      (error) => isCurrent && fail(error),
    );
    return () => {
      isCurrent = false;
    };
  }, [percent]);
  const [isSent, setSent] = useState(false);
  const confirm = () => {
    setSent(true);
    void send(move, share)
      .then((order) => setState({ order }), fail)
      .finally(refresh);
  };
  const title = `${move.isDrain ? "Drain" : "Undrain"} ${move.target}`;
  const isCell = cluster.value?.status.cells.some(({ cell }) => cell === move.target);
  return (
    <Dialog label={title}>
      {state.order ? (
        <Progress {...move} order={state.order} percent={percent} />
      ) : (
        <>
          {move.isDrain && isCell && !isSent && (
            <Tabs
              names={PERCENTS.map((percent) => `${percent} %`)}
              current={`${percent} %`}
              onSelect={(name) => setPercent(Number.parseInt(name, 10))}
            />
          )}
          {state.plan && <Plan plan={state.plan} />}
          {!state.plan && !state.error && <p class="muted">Planning the moves…</p>}
          {state.error && (
            <p class="form-error" role="alert">
              {state.error}
            </p>
          )}
          <div class="dialog-actions">
            <Button onClick={closeOverlay}>{isSent ? "Close" : "Cancel"}</Button>
            <Button look={move.isDrain ? "danger" : "primary"} disabled={!state.plan || isSent} onClick={confirm}>
              {title}
            </Button>
          </div>
        </>
      )}
    </Dialog>
  );
}

export function MoveButton({ look, ...move }: Move & { look: string }) {
  const verb = move.isDrain ? "Drain" : "Undrain";
  return (
    <Button look={look} aria-label={`${verb} ${move.target}`} onClick={() => show(<MoveDialog {...move} />)}>
      {verb}
    </Button>
  );
}

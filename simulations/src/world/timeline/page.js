// Draws the timeline of a simulation from the data in the page.

const byId = (id) => document.getElementById(id);
const run = JSON.parse(byId("run").textContent);
const svg = byId("timeline");
const SLOTS = 4096;
/** Sizes in pixels. */
const [LEFT, RIGHT, FAULT_ROW, LANE, LANE_GAP, WAITS_HEIGHT, LETTER] = [110, 12, 19, 30, 8, 200, 6.6];
/** The range of the axis of waits, as powers of ten seconds. */
const [SHORTEST, LONGEST] = [-4, 2];
const TABLE_ROWS_MAX = 200;

const endOf = (span) => span.end ?? run.end;
const lengthOf = (span) => endOf(span) - span.start;
const time = (seconds) => `${seconds.toFixed(3)} s`;
const duration = (seconds) =>
  seconds < 1 ? `${Number((seconds * 1000).toPrecision(3))} ms` : `${Number(seconds.toPrecision(3))} s`;
const nameOf = (machine) => run.machines[machine] ?? "no owner";

/** The machines that get a lane: those that ever ran, except for those of clients. */
const servers = [...new Set(run.states.map((change) => change.machine))]
  .filter((machine) => !/^(client-|stranger-|people$)/.test(nameOf(machine)))
  .sort((one, other) => nameOf(one).localeCompare(nameOf(other), "en", { numeric: true }));

let period = [0, run.end];
const x = (at) => LEFT + ((at - period[0]) / (period[1] - period[0])) * (svg.clientWidth - LEFT - RIGHT);
const clamped = (at) => x(Math.min(Math.max(at, period[0]), period[1]));
const isShown = (start, end) => end >= period[0] && start <= period[1];

function shape(tag, attributes, tip) {
  const element = document.createElementNS(svg.namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  if (tip) element.appendChild(document.createElementNS(svg.namespaceURI, "title")).textContent = tip;
  return svg.appendChild(element);
}

function label(text, left, y, kind = "", anchor = "start") {
  shape("text", { x: left, y, class: kind, "text-anchor": anchor }).textContent = text;
}

function bar(start, end, y, height, attributes, tip) {
  if (!isShown(start, end)) return;
  const width = Math.max(clamped(end) - clamped(start), 2);
  shape("rect", { x: clamped(start), y, width, height, ...attributes }, tip);
}

/** Each of these functions draws one part below `top`, and returns its lower edge. */
function drawFaults(top) {
  label("Faults", 0, top + 13, "heading");
  const rows = [];
  for (const fault of run.faults.filter((fault) => isShown(fault.start, endOf(fault)))) {
    const width = fault.name.length * LETTER;
    const left = Math.min(clamped(fault.start) + 5, svg.clientWidth - width);
    let row = rows.findIndex((taken) => taken < Math.min(left, clamped(fault.start)));
    if (row < 0) row = rows.length;
    rows[row] = Math.max(clamped(endOf(fault)), left + width) + 4;
    const y = top + row * FAULT_ROW;
    const tip = `${fault.name} at ${time(fault.start)} for ${duration(lengthOf(fault))}\n${fault.detail}`;
    const attributes = { class: "fault", "data-kind": "fault", "fill-opacity": lengthOf(fault) > 0 ? 0.5 : 1 };
    bar(fault.start, endOf(fault), y, FAULT_ROW - 3, attributes, tip);
    label(fault.name, left, y + 12);
  }
  return top + Math.max(rows.length, 1) * FAULT_ROW;
}

function drawLane(machine, y) {
  const name = nameOf(machine);
  label(name, 0, y + LANE / 2 + 4);
  const changes = run.states.filter((change) => change.machine === machine);
  const states = changes.map((change, index) => ({ ...change, end: changes[index + 1]?.at ?? run.end }));
  const drawState = ({ at, end, state }) => {
    const tip = `${name} is ${state} from ${time(at)} for ${duration(end - at)}`;
    bar(at, end, y, LANE, { class: state.replace(" ", "-"), "fill-opacity": 0.85 }, tip);
  };
  states.filter(({ state }) => state === "up").forEach(drawState);
  const moves = run.moves.filter((move) => move.from === machine || move.to === machine);
  let owned = 0;
  moves.forEach((move, index) => {
    owned += (move.to === machine ? move.slots : 0) - (move.from === machine ? move.slots : 0);
    const height = (LANE * owned) / SLOTS;
    const end = moves[index + 1]?.at ?? run.end;
    if (owned > 0) bar(move.at, end, y + LANE - height, height, { class: "slots" }, `${name} owns ${owned} slots`);
  });
  states.filter(({ state }) => state !== "up").forEach(drawState);
  for (const cut of run.cuts.filter((cut) => cut.from === machine && servers.includes(cut.to))) {
    const tip = `${name} cannot reach ${nameOf(cut.to)} from ${time(cut.start)} for ${duration(lengthOf(cut))}`;
    bar(cut.start, endOf(cut), y, 5, { class: "cut" }, tip);
  }
}

function drawNodes(top) {
  label("Nodes and ownership", 0, top + 13, "heading");
  const laneOf = (machine) => top + 24 + servers.indexOf(machine) * (LANE + LANE_GAP);
  for (const machine of servers) drawLane(machine, laneOf(machine));
  for (const move of run.moves.filter((move) => isShown(move.at, move.at) && servers.includes(move.to))) {
    const to = laneOf(move.to) + LANE / 2;
    const isLocal = move.from === move.to || !servers.includes(move.from);
    const from = isLocal ? to - 10 : laneOf(move.from) + LANE / 2;
    const head = from < to ? -7 : 7;
    const source = move.from === move.to ? "its previous process" : nameOf(move.from);
    const tip = `${move.slots} slots move to ${nameOf(move.to)} from ${source} at ${time(move.at)}`;
    shape(
      "path",
      { d: `M${x(move.at)} ${from}V${to}l-3 ${head}h6l-3 ${-head}`, class: "move", "data-kind": "move" },
      tip,
    );
  }
  return top + 24 + servers.length * (LANE + LANE_GAP);
}

function drawWaits(top) {
  label(
    "Client waits: each line runs from a command to its response, and its height is the wait",
    0,
    top + 13,
    "heading",
  );
  const bottom = top + 30 + WAITS_HEIGHT;
  const y = (seconds) => {
    const power = Math.min(Math.max(Math.log10(seconds), SHORTEST), LONGEST);
    return bottom - ((power - SHORTEST) / (LONGEST - SHORTEST)) * WAITS_HEIGHT;
  };
  for (let power = SHORTEST; power <= LONGEST; power += 1) {
    const level = y(10 ** power);
    shape("line", { x1: LEFT, x2: x(period[1]), y1: level, y2: level, class: "grid" });
    label(duration(10 ** power), LEFT - 8, level + 4, "tick", "end");
  }
  for (const wait of run.waits.filter((wait) => isShown(wait.start, endOf(wait)))) {
    const level = y(lengthOf(wait));
    const kind = wait.outcome === "acknowledged" ? "acknowledged" : "refused";
    const tip = `${wait.name}: ${wait.detail}\n${wait.outcome ?? "unanswered"} after ${duration(lengthOf(wait))}`;
    const ends = { x1: clamped(wait.start), x2: clamped(endOf(wait)), y1: level, y2: level };
    shape("line", { ...ends, class: `wait ${kind}`, "data-kind": "wait" }, tip);
  }
  return bottom;
}

function drawAxis(bottom) {
  const rough = (period[1] - period[0]) / (svg.clientWidth / 110);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((candidate) => candidate >= rough);
  for (let count = Math.ceil(period[0] / step); count * step <= period[1]; count += 1) {
    const left = x(count * step);
    svg.prepend(shape("line", { x1: left, x2: left, y1: 24, y2: bottom, class: "grid" }));
    for (const y of [18, bottom + 18]) label(`${Number((count * step).toFixed(6))} s`, left, y, "tick", "middle");
  }
  if (run.violation && isShown(run.end, run.end)) {
    shape(
      "line",
      { x1: x(run.end), x2: x(run.end), y1: 24, y2: bottom, class: "failed", "stroke-width": 3 },
      run.violation,
    );
  }
}

function draw(start, end) {
  period = [start, Math.max(end, start + 0.001)];
  svg.replaceChildren();
  const bottom = drawWaits(drawNodes(drawFaults(32) + 12) + 8);
  drawAxis(bottom);
  svg.setAttribute("height", bottom + 26);
}

function enableZoom() {
  const timeAt = (event) => {
    const share = (event.clientX - svg.getBoundingClientRect().left - LEFT) / (svg.clientWidth - LEFT - RIGHT);
    return period[0] + Math.min(Math.max(share, 0), 1) * (period[1] - period[0]);
  };
  svg.onpointerdown = (down) => {
    const selection = shape("rect", { class: "selection", height: "100%" });
    const selected = (event) => [timeAt(down), timeAt(event)].sort((one, other) => one - other);
    svg.setPointerCapture(down.pointerId);
    svg.onpointermove = (event) => {
      const [left, right] = selected(event).map(x);
      selection.setAttribute("x", left);
      selection.setAttribute("width", right - left);
    };
    svg.onpointerup = (event) => {
      svg.onpointermove = null;
      selection.remove();
      if (Math.abs(event.clientX - down.clientX) > 4) draw(...selected(event));
    };
  };
  byId("show-all").onclick = () => draw(0, run.end);
  const planned = run.faults.filter((fault) => !["final power cut", "bit-rot"].includes(fault.name));
  byId("show-faults").disabled = planned.length === 0;
  byId("show-faults").onclick = () => {
    const last = planned.reduce((latest, fault) => Math.max(latest, endOf(fault)), 0);
    draw(Math.max(planned[0].start - 1, 0), Math.min(last + 5, run.end));
  };
  window.onresize = () => draw(...period);
}

function fillTable(id, headings, rows) {
  for (const cells of [headings, ...rows]) {
    const row = byId(id).insertRow();
    for (const text of cells)
      row.appendChild(document.createElement(cells === headings ? "th" : "td")).textContent = text;
  }
}

function summarise() {
  document.title = `Waggle simulation, seed ${run.seed}`;
  byId("title").textContent = document.title;
  byId("command").textContent = run.command;
  byId("verdict").textContent = run.violation
    ? `Failed at ${time(run.end)}: ${run.violation}`
    : "Passed: all invariants held.";
  byId("verdict").className = run.violation ? "failed" : "passed";
  const longest = run.waits.toSorted((one, other) => lengthOf(other) - lengthOf(one));
  const wait = (share) => (longest.length ? duration(lengthOf(longest[Math.floor(longest.length * share)])) : "none");
  const moved = run.moves
    .filter((move) => move.from !== null && move.from !== move.to)
    .reduce((sum, move) => sum + move.slots, 0);
  const figures = {
    "Virtual time": duration(run.end),
    Faults: run.faults.length,
    "Slots moved": moved,
    Commands: run.waits.length,
    "Median wait": wait(0.5),
    "p99 wait": wait(0.01),
    "Longest wait": wait(0),
    ...(run.omitted > 0 && { "Entries over the limit, not shown": run.omitted }),
  };
  for (const [name, value] of Object.entries(figures)) {
    const figure = byId("figures").appendChild(document.createElement("div"));
    figure.appendChild(document.createElement("dt")).textContent = name;
    figure.appendChild(document.createElement("dd")).textContent = value;
  }
  const faultRow = (fault) => [time(fault.start), duration(lengthOf(fault)), fault.name, fault.detail];
  fillTable("faults", ["Start", "Lasted", "Fault", "Detail"], run.faults.slice(0, TABLE_ROWS_MAX).map(faultRow));
  const waitRow = (one) => [
    time(one.start),
    duration(lengthOf(one)),
    one.outcome ?? "unanswered",
    `${one.name}: ${one.detail}`,
  ];
  fillTable("waits", ["Sent", "Waited", "Outcome", "Command"], longest.slice(0, 10).map(waitRow));
}

summarise();
enableZoom();
draw(0, run.end);

// The navigation, the header and the current screen.

import { ChartNoAxesGantt, HeartPulse, LayoutDashboard, LogOut, Monitor, Moon, ScrollText, Search, Sun } from "lucide";
import { useEffect } from "preact/hooks";
import { IconButton } from "../../client/ui/controls";
import { Icon } from "../../client/ui/Icon";
import { Overlays, reporting } from "../../client/ui/overlay";
import { setTheme, THEMES, theme } from "../../client/ui/theme";
import { call, operator } from "../state/api";
import { cluster, failures, health, watch } from "../state/cluster";
import { link, path } from "../state/router";
import { Audit } from "./Audit";
import { Health } from "./Health";
import { Inspect } from "./Inspect";
import { Overview } from "./Overview";
import { Trace } from "./Trace";

const OVERVIEW = { name: "overview", title: "Overview", icon: LayoutDashboard, Screen: Overview };
const SCREENS = [
  OVERVIEW,
  { name: "health", title: "Health", icon: HeartPulse, Screen: Health },
  { name: "inspect", title: "Inspect", icon: Search, Screen: Inspect },
  { name: "trace", title: "Trace", icon: ChartNoAxesGantt, Screen: Trace },
  { name: "audit", title: "Audit log", icon: ScrollText, Screen: Audit },
];

async function signOut(): Promise<void> {
  await call("sign-out");
  location.replace("/console/");
}

function Account() {
  const at = THEMES.indexOf(theme.value);
  return (
    <footer>
      <span class="grow">
        <strong>{operator.value?.who}</strong>
        <small>Operator</small>
      </span>
      <IconButton
        icon={[Monitor, Sun, Moon][at] ?? Monitor}
        label={`Theme: ${theme.value}`}
        onClick={() => setTheme(THEMES[(at + 1) % THEMES.length] ?? "System")}
      />
      <IconButton icon={LogOut} label="Sign out" onClick={() => reporting(signOut())} />
    </footer>
  );
}

function Liveness() {
  const failure = failures.value.status ?? failures.value.health;
  const asked = cluster.value?.status.asked;
  return (
    <p class={`liveness ${failure ? "critical" : "good"}`} title={failure}>
      <i />
      {failure ? <span role="alert">Not live: retrying</span> : asked ? `Live from ${asked}` : "Connecting"}
    </p>
  );
}

export function Shell() {
  useEffect(watch, []);
  const current = SCREENS.find(({ name }) => name === path.value[0]) ?? OVERVIEW;
  const issues = health.value?.troubles.length ?? 0;
  useEffect(() => {
    document.title = `${issues > 0 ? `(${issues}) ` : ""}${current.title} · Waggle console`;
  }, [current, issues]);
  return (
    <div class="console">
      <nav aria-label="Console">
        <p class="brand">
          <img src="/icon.svg" alt="" width={26} height={26} />
          <strong>Waggle</strong> console
        </p>
        <div class="links">
          {SCREENS.map(({ name, title, icon }) => (
            <a key={name} href={link(name)} aria-current={name === current.name ? "page" : undefined}>
              <Icon of={icon} />
              {title}
              {name === "health" && issues > 0 && <b>{issues}</b>}
            </a>
          ))}
        </div>
        <Account />
      </nav>
      <main>
        <header>
          <h1>{current.title}</h1>
          <Liveness />
        </header>
        <current.Screen />
      </main>
      <Overlays />
    </div>
  );
}

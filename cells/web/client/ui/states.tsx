// Loading, empty and error states.

import { CloudOff, type IconNode } from "lucide";
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { explain } from "../state/errors";
import { Button } from "./controls";
import { Icon } from "./Icon";
import { t } from "./i18n";

export function Empty({ icon, title, children }: { icon: IconNode; title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <span class="emblem">
        <Icon of={icon} size={26} />
      </span>
      <h2>{title}</h2>
      {children}
    </div>
  );
}

export function Failure({ error, retry }: { error: unknown; retry(): void }) {
  return (
    <Empty icon={CloudOff} title={t("This could not be loaded")}>
      <p role="alert">{explain(error)}</p>
      <Button onClick={retry}>{t("Try again")}</Button>
    </Empty>
  );
}

export function Skeleton() {
  return (
    <div class="skeleton" role="status" aria-label={t("Loading")}>
      {[1, 2, 3, 4].map((row) => (
        <div key={row} />
      ))}
    </div>
  );
}

/** Loads a value again whenever the inputs change. `placeholder` is what to show while there is no value. */
export function useLoaded<Value>(load: () => Promise<Value>, inputs: unknown[]) {
  const [state, setState] = useState<{ value?: Value; error?: unknown }>({});
  const [round, setRound] = useState(0);
  const reload = () => setRound((before) => before + 1);
  useEffect(() => {
    let isCurrent = true;
    load().then(
      (value) => isCurrent && setState({ value }),
      (error) => isCurrent && setState({ error }),
    );
    return () => {
      isCurrent = false;
    };
  }, [...inputs, round]);
  const placeholder = state.error ? <Failure error={state.error} retry={reload} /> : <Skeleton />;
  return { value: state.value, error: state.error, placeholder, reload };
}

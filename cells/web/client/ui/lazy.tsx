// Scripts that are loaded on their first use. Each of their entry modules must import `main.tsx`; see `build.mjs`.

import { signal } from "@preact/signals";
import { CloudOff } from "lucide";
import type { ComponentType, JSX } from "preact";
import { Button } from "./controls";
import { t } from "./i18n";
import { Empty, Skeleton } from "./states";

export interface Loaded<T> {
  module?: T;
  hasFailed?: boolean;
}

/** Returns a function that starts the load on its first call. A component that calls it renders again when it ends. */
export function onDemand<T>(load: () => Promise<T>): () => Loaded<T> {
  const state = signal<Loaded<T>>({});
  let hasStarted = false;
  const settle = (result: Loaded<T>): void => {
    state.value = result;
  };
  return () => {
    if (!hasStarted) {
      hasStarted = true;
      load().then(
        (module) => settle({ module }),
        () => settle({ hasFailed: true }),
      );
    }
    return state.value;
  };
}

/** Browsers remember a failed import, so only a reload helps. */
export function LoadFailure(): JSX.Element {
  return (
    <Empty icon={CloudOff} title={t("This could not be loaded")}>
      <p role="alert">{t("The server is unreachable, or it was updated since you opened this page.")}</p>
      <Button onClick={() => location.reload()}>{t("Reload the page")}</Button>
    </Empty>
  );
}

/** Returns a component that shows a placeholder until its script has loaded. */
export function lazy<P extends object>(load: () => Promise<ComponentType<P>>): ComponentType<P> {
  const loaded = onDemand(load);
  return (props: P) => {
    const { module: Component, hasFailed } = loaded();
    if (Component) return <Component {...props} />;
    return hasFailed ? <LoadFailure /> : <Skeleton />;
  };
}

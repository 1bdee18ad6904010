import { useState } from "preact/hooks";
import { load, save } from "./storage";

/** A component's switch that this browser remembers. It is off at first. */
export function useStoredFlag(name: string): [boolean, (isOn: boolean) => void] {
  const [isOn, setOn] = useState(() => Boolean(load(name)));
  const set = (wanted: boolean): void => {
    setOn(wanted);
    save(name, wanted || undefined);
  };
  return [isOn, set];
}

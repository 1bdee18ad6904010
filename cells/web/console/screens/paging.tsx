import { useState } from "preact/hooks";
import { Button } from "../../client/ui/controls";
import { reporting } from "../../client/ui/overlay";
import { useLoaded } from "../../client/ui/states";

/** Loads the first page of a list. `more` is the button for the next page, if there is one. */
export function usePages<Page extends { next?: string }>(load: (cursor?: string) => Promise<Page>, label: string) {
  const { value: first, placeholder } = useLoaded(load, []);
  const [later, setLater] = useState<Page[]>([]);
  const pages = first ? [first, ...later] : [];
  const next = pages.at(-1)?.next;
  const loadNext = async () => setLater([...later, await load(next)]);
  const more = next && (
    <Button look="small more" onClick={() => reporting(loadNext())}>
      {label}
    </Button>
  );
  return { pages, more, placeholder: !first && placeholder };
}

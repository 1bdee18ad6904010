// The modals that apps have opened for the user.

import { useEffect, useMemo, useState } from "preact/hooks";
import { dropModal, type Modal, modals } from "../state/apps";
import { explain } from "../state/errors";
import { api } from "../state/http";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { Dialog, reporting } from "../ui/overlay";
import { Blocks } from "./Blocks";
import { type Json, objects, string, words } from "./json";
import { Surface, SurfaceContext } from "./surface";

/** How long a submission waits for the app. An app that repeats the same errors causes no event. */
const ANSWER_WAIT_MS = 5000;

/** Returns an error for each required input that is empty. */
function missingInputs(blocks: unknown, surface: Surface): Json {
  const isFilled = (value: Json) =>
    Object.entries(value).some(([name, entered]) => name !== "type" && entered !== null && String(entered) !== "");
  const missing = objects(blocks).filter(
    ({ type, optional, block_id }) =>
      type === "input" && !optional && !surface.valuesOf(string(block_id)).some(isFilled),
  );
  return Object.fromEntries(missing.map(({ block_id }) => [string(block_id), t("This field is required.")]));
}

function AppModal({ modal, isCovered }: { modal: Modal; isCovered: boolean }) {
  const { id, body } = modal;
  const surface = useMemo(() => new Surface({ type: "view", view_id: id }), [id]);
  const [missing, setMissing] = useState<Json>({});
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState("");
  useEffect(() => setBusy(false), [modal, isCovered]);
  useEffect(() => {
    const timer = isBusy ? setTimeout(() => setBusy(false), ANSWER_WAIT_MS) : undefined;
    return () => clearTimeout(timer);
  }, [isBusy]);
  const close = () => {
    dropModal(id);
    reporting(api("views.close", { view_id: id }));
  };
  const submit = (event: Event) => {
    event.preventDefault();
    const errors = missingInputs(body.blocks, surface);
    setMissing(errors);
    if (isBusy || !body.submit || Object.keys(errors).length > 0) return;
    setBusy(true);
    setFailure("");
    api("views.submit", { view_id: id, state: surface.state() }).catch((error) => {
      setBusy(false);
      setFailure(explain(error));
    });
  };
  return (
    <Dialog label={words(body.title)} look={isCovered ? "covered" : ""} onClose={close}>
      <form onSubmit={submit}>
        <SurfaceContext.Provider value={surface}>
          <Blocks blocks={body.blocks} errors={{ ...modal.errors, ...missing }} />
        </SurfaceContext.Provider>
        {failure && (
          <p class="form-error" role="alert">
            {failure}
          </p>
        )}
        <div class="dialog-actions">
          <Button onClick={close}>{words(body.close) || (modal.previous ? t("Back") : t("Cancel"))}</Button>
          {body.submit ? (
            <Button type="submit" look="primary" aria-busy={isBusy}>
              {words(body.submit)}
            </Button>
          ) : null}
        </div>
      </form>
    </Dialog>
  );
}

/** Covered modals stay mounted, so that they keep their input. */
export function AppModals() {
  const all = modals.value;
  const isCovered = (modal: Modal) => all.some((other) => other.previous === modal.id);
  const ordered = [...all.filter(isCovered), ...all.filter((modal) => !isCovered(modal))];
  return (
    <>
      {ordered.map((modal) => (
        <AppModal key={modal.id} modal={modal} isCovered={isCovered(modal)} />
      ))}
    </>
  );
}

import type { JSX } from "preact";
import { t } from "../ui/i18n";
import { asTyped } from "./lines";
import { dismiss, edit, type Returned, returnedTo } from "./submitted";

/** Lists the commands and messages that failed while the user was writing the next one. */
export function ReturnedTexts({ draft, onClose }: { draft: string; onClose(): void }): JSX.Element {
  const close = (text: Returned, act: (text: Returned) => void): void => {
    act(text);
    onClose();
  };
  return (
    <>
      {returnedTo(draft).map((text) => (
        <div key={text.id} class="returned-text" role="alert">
          <p class="grow">
            <bdi>{asTyped(text.written)}</bdi>
            <small class="field-error">{text.reason}</small>
          </p>
          <button type="button" class="text-button" onClick={() => close(text, edit)}>
            {t("Edit")}
          </button>
          <button type="button" class="text-button" onClick={() => close(text, dismiss)}>
            {t("Discard")}
          </button>
        </div>
      ))}
    </>
  );
}

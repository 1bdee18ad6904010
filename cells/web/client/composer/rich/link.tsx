// The dialog that adds, changes or removes a link.

import { type EditorState, TextSelection } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { RequestError } from "../../state/http";
import { safeUrl } from "../../text/markup";
import { Field, Form } from "../../ui/controls";
import { t } from "../../ui/i18n";
import { closeOverlay, Dialog, show } from "../../ui/overlay";
import { marks } from "./schema";

/** Returns the link around the selection, or else the selection. */
function target({ selection: { $from, from, to }, doc }: EditorState): {
  from: number;
  to: number;
  text: string;
  href?: string;
} {
  let found = { from, to, href: undefined };
  $from.parent.forEach((node, offset) => {
    const [start, href] = [$from.start() + offset, marks.link.isInSet(node.marks)?.attrs.href];
    if (href && start <= from && to <= start + node.nodeSize) found = { from: start, to: start + node.nodeSize, href };
  });
  return { ...found, text: doc.textBetween(found.from, found.to, " ") };
}

function checked(address: string): string {
  const scheme = /^[a-z]+:(?!\d+(\/|$))|^tel:/i.test(address) ? "" : /^[^/]+@/.test(address) ? "mailto:" : "https://";
  const url = safeUrl(scheme + address);
  if (!url) throw new RequestError("invalid_url", t("Enter a web or email address, such as https://example.com."));
  return url;
}

export function editLink(view: EditorView): void {
  const before = target(view.state);
  const save = async ({ label, address = "" }: Record<string, string>): Promise<void> => {
    const href = address.trim() && checked(address.trim());
    const [{ from, to, text }, { tr }] = [target(view.state), view.state];
    if ((label || href) !== text) tr.insertText(label || href, from, to);
    const end = tr.mapping.map(to);
    tr.removeMark(from, end, marks.link);
    if (href) tr.addMark(from, end, marks.link.create({ href }));
    closeOverlay();
    view.dispatch(tr.setSelection(TextSelection.create(tr.doc, end)));
    view.focus();
  };
  show(
    <Dialog label={before.href ? t("Edit link") : t("Add link")}>
      <Form submit={t("Save")} onSubmit={save}>
        <Field label={t("Text")} name="label" defaultValue={before.text} autofocus={!before.text} />
        <Field
          label={t("Address")}
          name="address"
          inputMode="url"
          defaultValue={before.href}
          required={!before.href}
          autofocus={Boolean(before.text)}
          hint={before.href && t("Leave it empty to remove the link.")}
        />
      </Form>
    </Dialog>,
  );
}

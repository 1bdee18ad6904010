import { Copy, Link } from "lucide";
import { useState } from "preact/hooks";
import { web } from "../state/http";
import { Button, Field, Form } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { copy, Dialog, reporting } from "../ui/overlay";
import { useLoaded } from "../ui/states";

interface Invitation {
  id: string;
  note?: string;
  expires_us: number;
}

export function Invitations() {
  const [created, setCreated] = useState<{ id: string; path: string }>();
  const [isCopied, setCopied] = useState(false);
  const { value, placeholder, reload } = useLoaded(() => web<{ invitations: Invitation[] }>("invitations/list"), []);
  const create = async ({ note }: Record<string, string>, form: HTMLFormElement) => {
    setCreated(await web<{ id: string; path: string }>("invitations/create", { note }));
    setCopied(false);
    form.reset();
    reload();
  };
  const revoke = async (id: string) => {
    await web("invitations/revoke", { id });
    if (id === created?.id) setCreated(undefined);
    reload();
  };
  const url = location.origin + created?.path;
  return (
    <Dialog label="Invite people">
      <Form submit="Create invitation link" onSubmit={create}>
        <Field
          label="Who is it for? (optional)"
          name="note"
          autofocus
          autocomplete="off"
          hint="Each link lets one person join, within seven days."
        />
      </Form>
      {created && (
        <div class="callout">
          <p role="status">Send this link to your colleague. It is shown only now.</p>
          <div class="toolbar">
            <input
              class="input"
              readOnly
              aria-label="Invitation link"
              value={url}
              onFocus={(event) => event.currentTarget.select()}
            />
            <Button icon={Copy} onClick={() => copy(url, "Link copied").then(() => setCopied(true))}>
              {isCopied ? "Copied" : "Copy"}
            </Button>
          </div>
        </div>
      )}
      {!value && placeholder}
      {value?.invitations[0] && <h3>Open invitations</h3>}
      <ul class="list">
        {value?.invitations.map(({ id, note, expires_us }) => (
          <li key={id}>
            <span class="emblem">
              <Icon of={Link} />
            </span>
            <span class="grow">
              <strong>
                <bdi>{note || "Invitation"}</bdi>
              </strong>
              <small>Expires {dateAndTime(expires_us)}</small>
            </span>
            <Button look="small" onClick={() => reporting(revoke(id))}>
              Revoke
            </Button>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}

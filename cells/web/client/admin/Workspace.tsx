// The workspace's name, and its deletion.

import { Trash } from "lucide";
import { render } from "preact";
import { Card } from "../screens/SignIn";
import { client } from "../state/connection";
import { session } from "../state/http";
import { isOwner } from "../state/rights";
import { clearStorage } from "../state/storage";
import { Button, Field, Form } from "../ui/controls";
import { show, toast } from "../ui/overlay";
import { admin } from "./commands";
import { DeletionDialog, Deletions } from "./deletion";
import { Section } from "./parts";

async function deleteWorkspace(confirm: string): Promise<void> {
  // The socket would notice the end of the session before the reply arrives, and go to the sign-in screen.
  client().close();
  await admin("workspace.delete", { confirm });
  clearStorage();
  history.replaceState(null, "", "/");
  render(
    <Card>
      <h1>The workspace is deleted</h1>
      <p>Nobody can sign in to it any more. The server is now removing its messages and files.</p>
      <a class="button" href="/">
        Continue
      </a>
    </Card>,
    document.getElementById("app") ?? document.body,
  );
}

function confirmDeletion(): void {
  show(
    <DeletionDialog
      title="Delete the workspace"
      effect="Everyone is signed out, and all accounts, conversations and files are deleted."
      verb="workspace.delete"
      submit="Delete workspace"
      start={deleteWorkspace}
    />,
  );
}

export function WorkspacePage() {
  const team = session.value?.team;
  const rename = (values: object) => admin("workspace.rename", values).then(() => toast("Workspace renamed"));
  const name = (
    <Field
      label="Workspace name"
      name="name"
      defaultValue={team?.name}
      required
      disabled={!isOwner.value}
      hint={`People sign in to it as “${team?.domain}”. That changes with the name.`}
    />
  );
  return (
    <>
      <Section title="Name" hint={!isOwner.value && "Only an owner can rename or delete the workspace."}>
        {isOwner.value ? (
          <Form submit="Rename" onSubmit={rename}>
            {name}
          </Form>
        ) : (
          name
        )}
      </Section>
      <Deletions />
      {isOwner.value && (
        <Section
          title="Delete the workspace"
          hint="This removes everything, for everyone. Export what you want to keep first."
          actions={
            <Button look="danger" icon={Trash} onClick={confirmDeletion}>
              Delete workspace
            </Button>
          }
        />
      )}
    </>
  );
}

// The workspace's name, language and calls, and its deletion.

import { Trash } from "lucide";
import { render } from "preact";
import { Card } from "../screens/SignIn";
import { client } from "../state/connection";
import { session } from "../state/http";
import { isOwner } from "../state/rights";
import { clearStorage } from "../state/storage";
import { removeFiles } from "../state/storedFiles";
import { Button, Field, Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { show, toast } from "../ui/overlay";
import { Calls } from "./Calls";
import { admin } from "./commands";
import { DeletionDialog, Deletions } from "./deletion";
import { Section } from "./parts";
import { SearchLanguage } from "./SearchLanguage";

async function deleteWorkspace(confirm: string): Promise<void> {
  // The socket would notice the end of the session before the reply arrives, and go to the sign-in screen.
  client().close();
  await admin("workspace.delete", { confirm });
  clearStorage();
  void removeFiles();
  history.replaceState(null, "", "/");
  render(
    <Card>
      <h1>{t("The workspace is deleted")}</h1>
      <p>{t("Nobody can sign in to it any more. The server is now removing its messages and files.")}</p>
      <a class="button" href="/">
        {t("Continue")}
      </a>
    </Card>,
    document.getElementById("app") ?? document.body,
  );
}

function confirmDeletion(): void {
  show(
    <DeletionDialog
      title={t("Delete the workspace")}
      effect={t("Everyone is signed out, and all accounts, conversations and files are deleted.")}
      verb="workspace.delete"
      submit={t("Delete workspace")}
      start={deleteWorkspace}
    />,
  );
}

export function WorkspacePage() {
  const team = session.value?.team;
  const rename = (values: object) => admin("workspace.rename", values).then(() => toast(t("Workspace renamed")));
  const name = (
    <Field
      label={t("Workspace name")}
      name="name"
      defaultValue={team?.name}
      required
      disabled={!isOwner.value}
      hint={t("People sign in to it as “{domain}”. That changes with the name.", { domain: team?.domain })}
    />
  );
  return (
    <>
      <Section title={t("Name")} hint={!isOwner.value && t("Only an owner can rename or delete the workspace.")}>
        {isOwner.value ? (
          <Form submit={t("Rename")} onSubmit={rename}>
            {name}
          </Form>
        ) : (
          name
        )}
      </Section>
      <SearchLanguage />
      <Calls />
      <Deletions />
      {isOwner.value && (
        <Section
          title={t("Delete the workspace")}
          hint={t("This removes everything, for everyone. Export what you want to keep first.")}
          actions={
            <Button look="danger" icon={Trash} onClick={confirmDeletion}>
              {t("Delete workspace")}
            </Button>
          }
        />
      )}
    </>
  );
}

// The entry point. It chooses the screen from the address and the session.

import { Card, display, proceed } from "./screens/entrance";
import { AcceptInvitation, LinkSignIn, PasswordSignIn, VerifyEmail } from "./screens/SignIn";
import { SsoReturn } from "./screens/SingleSignOn";
import { Workspace } from "./screens/Workspace";
import { signedInWorkspaces } from "./screens/WorkspaceMenu";
import { conversation } from "./state/conversations";
import { copiedWorkspaces, forgetCopy } from "./state/copies";
import { RequestError, retrying, web } from "./state/http";
import { keepInstalled } from "./state/installation";
import { trackAttention } from "./state/notifications";
import { watchOtherWorkspaces } from "./state/otherWorkspaces";
import { address, navigate, route, startRouter } from "./state/router";
import { start } from "./state/sync";
import { chooseWorkspace, tabWorkspace } from "./state/tab";
import { Failure, Skeleton } from "./ui/states";
import { restoreTheme } from "./ui/theme";

function showFailure(error: unknown, retry: () => void): void {
  const code = error instanceof RequestError && error.code;
  if (code === "not_signed_in") display(<PasswordSignIn />);
  else if (code === "two_factor_required") proceed({ two_factor: "setup" });
  else
    display(
      <Card>
        <Failure error={error} retry={retry} />
      </Card>,
    );
}

/** A link to a conversation names no workspace. Loads the page again if it belongs to another of the browser's. */
async function leavesForLink(): Promise<boolean> {
  const { channel } = route.peek();
  if (!channel || conversation(channel)?.info) return false;
  const all = await signedInWorkspaces(channel).catch(() => []);
  const owners = all.filter((one) => one.has_channel).map((one) => one.team.id);
  if (!owners[0] || owners.includes(tabWorkspace())) return false;
  const url = new URL(location.href);
  url.searchParams.set("team", owners[0]);
  location.replace(url);
  return true;
}

function verifyEmail(code: string): void {
  chooseWorkspace(code.split("-")[0] ?? "");
  retrying(() => web<{ pending_email: string | null }>("account")).then(
    ({ pending_email }) => display(<VerifyEmail code={code} address={pending_email} />),
    (error) => showFailure(error, () => verifyEmail(code)),
  );
}

/** Applies `?team=ID` and removes it, so that it does not override a later sign-in. */
function takeWorkspaceFromAddress(): void {
  const url = new URL(address.peek());
  const team = url.searchParams.get("team");
  if (!team) return;
  chooseWorkspace(team);
  url.searchParams.delete("team");
  navigate(url.pathname + url.search, true);
}

/** Removes the offline copies of the browser's other workspaces if their sessions have ended. */
async function forgetEndedCopies(): Promise<void> {
  const others = copiedWorkspaces().filter((id) => id !== tabWorkspace());
  const all = others.length > 0 && (await signedInWorkspaces().catch(() => undefined));
  if (all) for (const id of others) if (!all.some(({ team }) => team.id === id)) forgetCopy(id);
}

async function openWorkspace(): Promise<void> {
  display(
    <div class="shell">
      <div class="sidebar" />
      <main>
        <Skeleton />
      </main>
    </div>,
  );
  try {
    await start();
    if (await leavesForLink()) return;
    startRouter();
    trackAttention();
    display(<Workspace />);
    keepInstalled();
    watchOtherWorkspaces();
  } catch (error) {
    showFailure(error, openWorkspace);
  }
}

restoreTheme();
takeWorkspaceFromAddress();
void forgetEndedCopies();
const [, first, code, third = ""] = location.pathname.split("/");
if (first === "invite") display(<AcceptInvitation code={code ?? ""} />);
else if (first === "signin") display(code ? <LinkSignIn code={code} /> : <PasswordSignIn />);
else if (code === "verify-email") verifyEmail(third);
else if (code === "sso") display(<SsoReturn />);
else void openWorkspace();

// The entry point. It chooses the screen from the address and the session.

import { Card, display, proceed } from "./screens/entrance";
import { AcceptInvitation, LinkSignIn, PasswordSignIn, VerifyEmail } from "./screens/SignIn";
import { SsoReturn } from "./screens/SingleSignOn";
import { Workspace } from "./screens/Workspace";
import { signedInWorkspaces } from "./screens/WorkspaceMenu";
import { followClock } from "./state/clock";
import { copiedWorkspaces, forgetCopy } from "./state/copies";
import { leavesForLink } from "./state/elsewhere";
import { RequestError, retrying, web } from "./state/http";
import { keepInstalled } from "./state/installation";
import { trackAttention } from "./state/notifications";
import { watchOtherWorkspaces } from "./state/otherWorkspaces";
import { address, navigate, startRouter } from "./state/router";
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
    followClock();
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

// The entry point. It chooses the screen from the address and the session.

import { type ComponentChild, render } from "preact";
import { AcceptInvitation, Card, LinkSignIn, PasswordSignIn } from "./screens/SignIn";
import { Workspace } from "./screens/Workspace";
import { RequestError } from "./state/http";
import { trackAttention } from "./state/notifications";
import { startRouter } from "./state/router";
import { start } from "./state/sync";
import { Failure, Skeleton } from "./ui/states";
import { restoreTheme } from "./ui/theme";

const display = (screen: ComponentChild) => render(screen, document.getElementById("app") ?? document.body);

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
    startRouter();
    trackAttention();
    display(<Workspace />);
  } catch (error) {
    const isSignedOut = error instanceof RequestError && error.code === "not_signed_in";
    display(
      isSignedOut ? (
        <PasswordSignIn />
      ) : (
        <Card>
          <Failure error={error} retry={openWorkspace} />
        </Card>
      ),
    );
  }
}

restoreTheme();
const [, first, code] = location.pathname.split("/");
if (first === "invite") display(<AcceptInvitation code={code ?? ""} />);
else if (first === "signin") display(code ? <LinkSignIn code={code} /> : <PasswordSignIn />);
else void openWorkspace();

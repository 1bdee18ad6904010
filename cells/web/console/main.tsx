// The operator console's entry point. It signs in with the link in the address, if there is one.

import { effect } from "@preact/signals";
import { KeyRound } from "lucide";
import { render } from "preact";
import { RequestError } from "../client/state/http";
import { Empty, useLoaded } from "../client/ui/states";
import { restoreTheme } from "../client/ui/theme";
import { Command } from "./screens/parts";
import { Shell } from "./screens/Shell";
import { call, type Operator, operator } from "./state/api";
import { path, replacePath } from "./state/router";

/** Signs in if there is a link's key. Returns what to show if that leaves nobody signed in. */
async function signIn(key: string | undefined): Promise<{ isLinkRefused: boolean }> {
  const isRefusal = (error: unknown) => {
    if (error instanceof RequestError && error.code === "not_signed_in") return true;
    throw error;
  };
  const isLinkRefused = key !== undefined && (await call("sign-in", { key }).then(() => false, isRefusal));
  await call<Operator>("session").then((session) => {
    operator.value = session;
  }, isRefusal);
  return { isLinkRefused };
}

function Console({ linkKey }: { linkKey?: string }) {
  const { value, placeholder } = useLoaded(() => signIn(linkKey), []);
  if (value && operator.value) return <Shell />;
  return (
    <main class="gate">
      {value ? (
        <Empty icon={KeyRound} title={value.isLinkRefused ? "This link does not work" : "Operators only"}>
          <p>
            {value.isLinkRefused
              ? "A link works once, within 15 minutes. Create a new one:"
              : "To sign in, run this command for any node, and open the link that it prints:"}
          </p>
          <Command text="waggle admin console link" />
        </Empty>
      ) : (
        placeholder
      )}
    </main>
  );
}

restoreTheme();
let starts = 0;
// A link that is pasted into an open console changes only the fragment, so the page does not load again.
effect(() => {
  const [first, key] = path.value;
  if (first !== "signin" && starts > 0) return;
  const linkKey = first === "signin" ? (key ?? "") : undefined;
  render(<Console key={++starts} linkKey={linkKey} />, document.getElementById("app") ?? document.body);
  if (first === "signin") replacePath();
});

// The user's profile, preferences, password and sessions.

import { Monitor, Smartphone } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { client } from "../state/connection";
import { api, isSigningOut, myId, session, token, web } from "../state/http";
import { askForNotifications, permission } from "../state/notifications";
import { clearStorage } from "../state/storage";
import { chooseWorkspace } from "../state/tab";
import { refreshUser, user } from "../state/users";
import { Button, Field, Form, Tabs } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { closeOverlay, Dialog, reporting, toast } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { setTheme, THEMES, theme } from "../ui/theme";
import { CurrentPassword, NewPassword } from "./accountFields";
import { PersonalExport } from "./archives";
import { EmailSettings } from "./EmailSettings";
import { NotificationSettings } from "./NotificationSettings";
import { SsoSettings } from "./SingleSignOn";
import { TwoFactorSettings } from "./TwoFactor";

const PERMISSIONS: Record<string, string> = {
  granted: "On while Waggle is open in a tab. Choose the messages under Notifications.",
  denied: "Blocked. Allow notifications for this site in your browser's settings.",
  unsupported: "This browser does not offer them for this site.",
};

/** Ends the session, and removes the drafts that this browser has stored for it. */
export function signOut(): void {
  const done = () => {
    clearStorage();
    client().close();
    chooseWorkspace("");
    location.assign("/");
  };
  isSigningOut.value = true;
  reporting(
    web("signout").then(done, (error) => {
      isSigningOut.value = false;
      throw error;
    }),
  );
}

function Profile() {
  const picker = useRef<HTMLInputElement>(null);
  const profile = user(myId())?.profile ?? {};
  const changePhoto = (method: string, body?: FormData) => reporting(api(method, body).then(() => refreshUser(myId())));
  const picked = ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
    const body = new FormData();
    for (const file of currentTarget.files ?? []) body.set("image", file);
    currentTarget.value = "";
    if (body.has("image")) changePhoto("users.setPhoto", body);
  };
  return (
    <Form submit="Save" onSubmit={(values) => api("users.profile.set", { profile: values }).then(closeOverlay)}>
      <div class="toolbar">
        <Avatar id={myId()} size={64} />
        <input ref={picker} type="file" accept="image/png,image/jpeg,image/gif" hidden onChange={picked} />
        <Button onClick={() => picker.current?.click()}>Upload picture</Button>
        {profile.image_72 && <Button onClick={() => changePhoto("users.deletePhoto")}>Remove</Button>}
      </div>
      <Field label="Full name" name="real_name" defaultValue={profile.real_name} autocomplete="name" />
      <Field label="Display name" name="display_name" defaultValue={profile.display_name} />
      <Field label="Title" name="title" defaultValue={profile.title} />
      <Field label="Status" name="status_text" defaultValue={profile.status_text} maxLength={100} />
    </Form>
  );
}

function Preferences() {
  return (
    <div class="form">
      <fieldset>
        <legend>Theme</legend>
        {THEMES.map((name) => (
          <label key={name} class="toggle">
            <input type="radio" name="theme" checked={theme.value === name} onChange={() => setTheme(name)} /> {name}
          </label>
        ))}
      </fieldset>
      <div class="field">
        <strong>Desktop notifications</strong>
        <p class="muted">
          {PERMISSIONS[permission.value] ?? <Button onClick={askForNotifications}>Turn on notifications</Button>}
        </p>
      </div>
    </div>
  );
}

function Password() {
  // Whether the current password is needed depends on the session's age.
  useEffect(() => reporting(token(true)), []);
  const { has_password } = session.value ?? {};
  const save = async ({ password, current }: Record<string, string>) => {
    await web("password", { password, current });
    closeOverlay();
    toast("Your password is saved.");
  };
  return (
    <Form submit="Save password" onSubmit={save}>
      {!has_password && <p class="callout">You have no password yet. Set one to sign in without a link.</p>}
      <input hidden readOnly autocomplete="username" value={user(myId())?.name} />
      <CurrentPassword />
      <NewPassword />
    </Form>
  );
}

/** Returns a short name such as "Firefox on Linux". */
function deviceName(agent: string): string {
  const first = (names: Record<string, string>) => Object.entries(names).find(([word]) => agent.includes(word))?.[1];
  const browser = first({ Edg: "Edge", Firefox: "Firefox", Chrome: "Chrome", Safari: "Safari" });
  const system = first({
    Android: "Android",
    iPhone: "iPhone",
    iPad: "iPad",
    Mac: "macOS",
    Windows: "Windows",
    Linux: "Linux",
  });
  return [browser ?? "A browser", system].filter(Boolean).join(" on ");
}

function Sessions() {
  type Listed = { id: string; current: boolean; created_us: number; method: string; user_agent: string };
  const { value, placeholder, reload } = useLoaded(() => web<{ sessions: Listed[] }>("sessions/list"), []);
  if (!value) return placeholder;
  return (
    <ul class="list" aria-label="Sessions">
      {value.sessions.map(({ id, current, created_us, method, user_agent }) => (
        <li key={id}>
          <span class="emblem">
            <Icon of={user_agent.includes("Mobile") ? Smartphone : Monitor} />
          </span>
          <span class="grow">
            <strong>
              {deviceName(user_agent)} {current && <span class="tag">This device</span>}
            </strong>
            <small>
              Signed in by {method === "sso" ? "single sign-on" : method}, {dateAndTime(created_us)}
            </small>
          </span>
          <Button
            look="small"
            onClick={() => (current ? signOut() : reporting(web("sessions/revoke", { id }).then(reload)))}
          >
            {current ? "Sign out" : "Revoke"}
          </Button>
        </li>
      ))}
    </ul>
  );
}

const PAGES = {
  Profile,
  Preferences,
  Notifications: NotificationSettings,
  Email: EmailSettings,
  Password,
  "Two-factor": TwoFactorSettings,
  Sessions,
  Data: PersonalExport,
};
type Name = keyof typeof PAGES;

export function SettingsDialog({ initial = "Profile" }: { initial?: Name }) {
  const [name, setName] = useState(initial);
  const Page = PAGES[name];
  return (
    <Dialog label="Settings" look="tall settings-dialog">
      <Tabs names={Object.keys(PAGES) as Name[]} current={name} onSelect={setName} />
      <Page />
      {name === "Password" && <SsoSettings />}
    </Dialog>
  );
}

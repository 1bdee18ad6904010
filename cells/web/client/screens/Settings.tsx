// The user's profile, preferences, password and sessions.

import { Monitor, Smartphone } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import { ReceiptsSetting } from "../inbox/Receipts";
import { Avatar } from "../messages/Avatar";
import { keyName } from "../navigation/keyNames";
import { SelectField } from "../navigation/SelectField";
import { client } from "../state/connection";
import { forgetCopy } from "../state/copies";
import { api, isSigningOut, myId, session, token, web } from "../state/http";
import { clearDevice } from "../state/installation";
import { askForNotifications, permission } from "../state/notifications";
import { unsent } from "../state/pending";
import { enterAddsLine, savePrefs } from "../state/prefs";
import { clearStorage } from "../state/storage";
import { chooseWorkspace } from "../state/tab";
import { refreshUser, user } from "../state/users";
import { Button, Field, Form, Tabs } from "../ui/controls";
import { dateAndTime, hourCycle } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closer, confirmThen, Dialog, reporting, toast } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { setTheme, THEME_LABELS, THEMES, theme } from "../ui/theme";
import { CurrentPassword, NewPassword } from "./accountFields";
import { PersonalExport } from "./archives";
import { DirectorySettings } from "./DirectorySettings";
import { EmailSettings } from "./EmailSettings";
import { LanguageSetting } from "./languages";
import { NotificationSettings } from "./NotificationSettings";
import { SsoSettings } from "./SingleSignOn";
import { TimeZoneSetting } from "./TimeZoneSetting";
import { TwoFactorSettings } from "./TwoFactor";

const PERMISSIONS: Record<string, string> = {
  granted: t("On while Waggle is open in a tab. Choose the messages under Notifications."),
  denied: t("Blocked. Allow notifications for this site in your browser's settings."),
  unsupported: t("This browser does not offer them for this site."),
};

const CLOCKS = { "": t("As in the browser"), h23: t("24 hours (16:30)"), h12: t("12 hours (4:30 PM)") };

const ENTER_EFFECTS = {
  send: t("Sends it"),
  line: t("Starts a new line, and {key} Enter sends", { key: keyName("Mod") }),
};

const METHODS: Record<string, string> = {
  sso: t("single sign-on"),
  link: t("link"),
  password: t("password"),
  invitation: t("invitation"),
};

/** Ends the session, and removes what this browser has stored for it. */
function endSession(): void {
  const done = async () => {
    await clearDevice();
    clearStorage();
    client().close();
    chooseWorkspace("");
    location.assign("/");
  };
  isSigningOut.value = true;
  // Without a network the session stays, but the device no longer shows its messages at the next start.
  forgetCopy(session.peek()?.team.id);
  reporting(
    web("signout").then(done, (error) => {
      isSigningOut.value = false;
      throw error;
    }),
  );
}

export function signOut(): void {
  const question = {
    title: t("Sign out and discard unsent work?"),
    body: t("Some of your messages or changes have not been sent. Signing out removes them from this browser."),
    yes: t("Sign out"),
  };
  if (unsent.peek().length > 0) confirmThen(question, endSession);
  else endSession();
}

function Profile() {
  const picker = useRef<HTMLInputElement>(null);
  const profile = user(myId())?.profile ?? {};
  // Lists of users leave out some of the fields.
  const { value: isLoaded, placeholder } = useLoaded(() => refreshUser(myId()).then(() => true), []);
  if (!isLoaded) return placeholder;
  const changePhoto = (method: string, body?: FormData) => reporting(api(method, body).then(() => refreshUser(myId())));
  const picked = ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
    const body = new FormData();
    for (const file of currentTarget.files ?? []) body.set("image", file);
    currentTarget.value = "";
    if (body.has("image")) changePhoto("users.setPhoto", body);
  };
  return (
    <Form submit={t("Save")} onSubmit={(values) => api("users.profile.set", { profile: values }).then(closer())}>
      <div class="toolbar">
        <Avatar id={myId()} size={64} />
        <input ref={picker} type="file" accept="image/*,.heic" hidden onChange={picked} />
        <Button onClick={() => picker.current?.click()}>{t("Upload picture")}</Button>
        {profile.image_72 && <Button onClick={() => changePhoto("users.deletePhoto")}>{t("Remove")}</Button>}
      </div>
      <Field label={t("Full name")} name="real_name" defaultValue={profile.real_name} autocomplete="name" />
      <Field label={t("Display name")} name="display_name" defaultValue={profile.display_name} />
      <Field label={t("Job title")} name="title" defaultValue={profile.title} />
      <Field label={t("Pronouns")} name="pronouns" defaultValue={profile.pronouns} />
      <Field label={t("Phone")} name="phone" type="tel" defaultValue={profile.phone} autocomplete="tel" />
    </Form>
  );
}

function Preferences() {
  return (
    <div class="form">
      <fieldset>
        <legend>{t("Theme")}</legend>
        {THEMES.map((name) => (
          <label key={name} class="toggle">
            <input type="radio" name="theme" checked={theme.value === name} onChange={() => setTheme(name)} />{" "}
            {THEME_LABELS[name]}
          </label>
        ))}
      </fieldset>
      <LanguageSetting />
      <TimeZoneSetting />
      <SelectField
        label={t("Clock")}
        options={Object.entries(CLOCKS)}
        value={hourCycle.value ?? ""}
        onSelect={(cycle) => reporting(savePrefs({ time24: cycle ? cycle === "h23" : null }))}
      />
      <SelectField
        label={t("Enter in a message")}
        options={Object.entries(ENTER_EFFECTS)}
        value={enterAddsLine() ? "line" : "send"}
        onSelect={(effect) => reporting(savePrefs({ msg_input_send_btn: effect === "line" }))}
      />
      <ReceiptsSetting />
      <div class="field">
        <strong>{t("Desktop notifications")}</strong>
        <p class="muted">
          {PERMISSIONS[permission.value] ?? <Button onClick={askForNotifications}>{t("Turn on notifications")}</Button>}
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
    const close = closer();
    await web("password", { password, current });
    close();
    toast(t("Your password is saved."));
  };
  return (
    <Form submit={t("Save password")} onSubmit={save}>
      {!has_password && <p class="callout">{t("You have no password yet. Set one to sign in without a link.")}</p>}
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
  const name = browser ?? t("A browser");
  return system ? t("{browser} on {system}", { browser: name, system }) : name;
}

function Sessions() {
  type Listed = {
    id: string;
    current: boolean;
    created_us: number;
    method: string;
    user_agent: string;
    address?: string;
  };
  const { value, placeholder, reload } = useLoaded(() => web<{ sessions: Listed[] }>("sessions/list"), []);
  if (!value) return placeholder;
  return (
    <ul class="list sessions" aria-label={t("Sessions")}>
      {value.sessions.map(({ id, current, created_us, method, user_agent, address }) => (
        <li key={id}>
          <span class="emblem">
            <Icon of={user_agent.includes("Mobile") ? Smartphone : Monitor} />
          </span>
          <span class="grow">
            <strong>
              {deviceName(user_agent)} {current && <span class="tag">{t("This device")}</span>}
            </strong>
            <small>
              {t("Signed in by {method}, {time}", { method: METHODS[method] ?? method, time: dateAndTime(created_us) })}
              {address && ` · ${address}`}
            </small>
          </span>
          <Button
            look="small"
            onClick={() => (current ? signOut() : reporting(web("sessions/revoke", { id }).then(reload)))}
          >
            {current ? t("Sign out") : t("Revoke")}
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
const LABELS: Record<Name, string> = {
  Profile: t("Profile"),
  Preferences: t("Preferences"),
  Notifications: t("Notifications"),
  Email: t("Email"),
  Password: t("Password"),
  "Two-factor": t("Two-factor"),
  Sessions: t("Sessions"),
  Data: t("Data"),
};

export function SettingsDialog({ initial = "Profile" }: { initial?: Name }) {
  const [name, setName] = useState(initial);
  const Page = PAGES[name];
  return (
    <Dialog label={t("Settings")} look="tall settings-dialog">
      <Tabs names={Object.keys(PAGES) as Name[]} labels={LABELS} current={name} onSelect={setName} />
      {name === "Password" ? (
        <DirectorySettings>
          <Page />
        </DirectorySettings>
      ) : (
        <Page />
      )}
      {name === "Password" && <SsoSettings />}
    </Dialog>
  );
}

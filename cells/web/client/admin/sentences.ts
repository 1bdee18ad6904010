// Turns audit entries into sentences.

import { displayName } from "../state/users";
import { language, t } from "../ui/i18n";
import { SETTING_LABELS, valueLabel } from "./Permissions";
import { periodInWords } from "./periods";

export interface Entry {
  at_us: number;
  who: string;
  via: string;
  verb: string;
  args?: Record<string, unknown>;
  outcome: string;
  id?: string;
  error?: string;
}

/** What each verb does, in the infinitive. `{name}` stands for an argument. */
const ACTIONS: Record<string, string> = {
  "app.approve": t("approve the app {user}"),
  "app.change": t("change the app {user}"),
  "app.create": t("create an app"),
  "app.install": t("install an app"),
  "app.remove": t("remove the app {user}"),
  "app.rotate": t("rotate the {kind} of the app {user}"),
  "archive.conversation": t("import conversations"),
  "archive.departures": t("import departures"),
  "archive.file_content": t("import the contents of files"),
  "archive.files": t("import files"),
  "archive.image": t("import photos and emoji"),
  "archive.messages": t("import messages"),
  "archive.reactions": t("import reactions"),
  "archive.settle": t("finish importing conversations"),
  "archive.source": t("record the date of an archive"),
  "archive.users": t("import people"),
  "archives.delete": t("delete an archive"),
  "audit.retention.set": t("set the audit log’s retention to {period}"),
  "channel.archive": t("archive {channel}"),
  "channel.create": t("create {channel}"),
  "channel.delete": t("delete {channel}"),
  "channel.join": t("add {user} to {channel}"),
  "channel.kick": t("remove {user} from {channel}"),
  "channel.make_private": t("make {channel} private"),
  "channel.posting": t("allow {mode} to post in {channel}"),
  "channel.rename": t("rename {channel}"),
  "channel.unarchive": t("unarchive {channel}"),
  "emoji.add": t("add the emoji :{name}:"),
  "emoji.remove": t("remove the emoji :{name}:"),
  "emoji.rename": t("rename the emoji :{name}:"),
  "export.download": t("download an export"),
  "export.end": t("finish an export"),
  "export.personal": t("export their own data"),
  "export.start": t("start an export"),
  "file.delete": t("delete a file"),
  "file.unpublish": t("revoke a file’s public link"),
  "import.end": t("finish an import or its preview"),
  "import.start": t("start an import"),
  "import.upload": t("upload an archive"),
  "invitation.accept": t("accept an invitation"),
  "invitation.create": t("create an invitation"),
  "invitation.revoke": t("revoke an invitation"),
  "ldap.account.created": t("join through the directory"),
  "ldap.group.create": t("create {usergroup}"),
  "ldap.group.update": t("update {usergroup}"),
  "ldap.link": t("link {user} to the directory"),
  "ldap.linked": t("link their account to the directory"),
  "ldap.remove": t("turn off the directory"),
  "ldap.set": t("configure the directory"),
  "ldap.sync": t("sync with the directory"),
  "ldap.sync.failed": t("report a failed sync"),
  "ldap.unlink": t("unlink {user} from the directory"),
  "ldap.user.deactivate": t("deactivate {user}"),
  "ldap.user.link": t("link {user} to the directory"),
  "ldap.user.reactivate": t("reactivate {user}"),
  "ldap.user.role": t("make {user} {role}"),
  "ldap.user.update": t("update {user}"),
  "limits.set": t("change the workspace’s limits"),
  "message.delete": t("delete a message in {channel}"),
  "message.report": t("report a message"),
  "report.resolve": t("close a report"),
  "retention.set": t("set the retention of messages and files to {period}"),
  "scim.group.create": t("create {usergroup}"),
  "scim.group.delete": t("delete {usergroup}"),
  "scim.group.update": t("update {usergroup}"),
  "scim.token.create": t("create a provisioning token"),
  "scim.token.revoke": t("revoke the provisioning token"),
  "scim.user.create": t("create the account of {user}"),
  "scim.user.deactivate": t("deactivate {user}"),
  "scim.user.delete": t("remove {user}"),
  "scim.user.reactivate": t("reactivate {user}"),
  "scim.user.update": t("update {user}"),
  "settings.set": t("set “{setting}” to “{value}”"),
  "sso.account.created": t("join through single sign-on"),
  "sso.end_sessions": t("end the sessions that did not use single sign-on"),
  "sso.link": t("link {user} to single sign-on"),
  "sso.linked": t("link their account to single sign-on"),
  "sso.remove": t("turn off single sign-on"),
  "sso.set": t("configure single sign-on"),
  "sso.unlink": t("unlink {user} from single sign-on"),
  "sso.unlinked": t("unlink their account from single sign-on"),
  "storage.quota": t("set the workspace’s storage quota to {bytes}"),
  "storage.user_quota": t("set a personal storage quota to {bytes}"),
  "token.create": t("create a token for {user}"),
  "token.revoke": t("revoke a token or webhook"),
  "two_factor.disable": t("turn off their two-factor sign-in"),
  "two_factor.enable": t("turn on their two-factor sign-in"),
  "two_factor.renew_codes": t("renew their recovery codes"),
  "two_factor.set": t("make two-factor sign-in {mode}"),
  "user.create": t("create the account of {user}"),
  "user.deactivate": t("deactivate {user}"),
  "user.end_sessions": t("end the sessions of {user}"),
  "user.erase": t("erase {user}"),
  "user.first_link": t("create a first sign-in link for {user}"),
  "user.link": t("create a sign-in link for {user}"),
  "user.reactivate": t("reactivate {user}"),
  "user.rename": t("rename {user}"),
  "user.reset_two_factor": t("reset two-factor sign-in for {user}"),
  "user.role": t("make {user} {role}"),
  "user.send_link": t("send a sign-in link to {user}"),
  "user.set_email": t("change the email address of {user}"),
  "user.set_password": t("set their password"),
  "user.sign_in": t("sign in with {kind}"),
  "user.verify_email": t("verify their email address"),
  "usergroup.add": t("add {user} to {usergroup}"),
  "usergroup.change": t("change {usergroup}"),
  "usergroup.create": t("create {usergroup}"),
  "usergroup.remove": t("remove {user} from {usergroup}"),
  "webhook.create": t("create a webhook for {channel}"),
  "workspace.create": t("create the workspace"),
  "workspace.delete": t("delete the workspace"),
  "workspace.rename": t("rename the workspace"),
  "workspace.transfer": t("transfer ownership to {to}"),
  "write_behind.set": t("change how messages are stored"),
};
const IRREGULAR: Record<string, string> = {
  make: "made",
  reset: "reset",
  run: "ran",
  send: "sent",
  set: "set",
  transfer: "transferred",
  verify: "verified",
};
const SIGN_IN_METHODS: Record<string, string> = {
  password: t("a password"),
  link: t("a link"),
  "first-link": t("a first sign-in link"),
  invitation: t("an invitation"),
  ldap: t("the directory’s password"),
  sso: t("single sign-on"),
};
const ROLES: Record<string, string> = {
  owner: t("an owner"),
  admin: t("an administrator"),
  member: t("a member"),
  guest: t("a guest"),
};

/** The names of the channels and user groups that the reader may see, by id. */
export type Names = Map<string, string>;

const person = (id: string) => (/^[UW]/.test(id) ? displayName(id) : t("someone"));
const channel = (id: string, names: Names) => (names.has(id) ? `#${names.get(id)}` : t("a channel"));
const WORDINGS: Record<string, (text: string, names: Names) => string | undefined> = {
  user: person,
  to: person,
  channel,
  usergroup: (id, names) => (names.has(id) ? t("the group {name}", { name: names.get(id) }) : t("a user group")),
  role: (role) => ROLES[role],
  setting: (setting) => SETTING_LABELS[setting],
  value: (value, names) => {
    if (/^[CG][A-Z0-9]+$/.test(value)) return channel(value, names);
    // An address is shown as it is.
    return /^\w+$/.test(value) ? valueLabel(value) : value;
  },
  period: periodInWords,
  kind: (kind) => SIGN_IN_METHODS[kind] ?? kind.replace("-", " "),
  mode: (mode) => mode.replace("admins", t("only administrators")),
};

export function actorOf({ who, via }: Entry): string {
  if (via === "user") return displayName(who);
  if (via === "ldap") return t("The directory");
  return via === "scim" ? t("The identity provider") : t("An operator");
}

/** Returns the sentence without its subject. */
export function actionOf({ verb, args = {}, id, outcome }: Entry, names: Names): string {
  const fill = (_: string, name: string) =>
    // A command that creates an object has its id only as the result.
    [args[name] ?? id ?? "…"]
      .flat()
      .map(String)
      .map((text) => WORDINGS[name]?.(text, names) ?? text)
      .join(", ");
  const template = verb === "report.resolve" && args.delete ? t("delete a reported message") : ACTIONS[verb];
  const action = template?.replace(/\{(\w+)\}/g, fill) ?? t("run {verb}", { verb });
  if (args.dry_run) return t("previewed what it would mean to {action}", { action });
  if (outcome !== "done" || args.succeeded === false) return t("tried to {action}", { action });
  // The catalogue has only infinitives, and the rule for the past tense is English.
  if (language !== "en") return t("did this: {action}", { action });
  return action.replace(/^\w+/, (word) => IRREGULAR[word] ?? word.replace(/e?$/, "ed"));
}

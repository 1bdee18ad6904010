// Turns audit entries into sentences.

import { displayName } from "../state/users";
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
  "app.change": "change the app {user}",
  "app.create": "create an app",
  "app.install": "install an app",
  "app.remove": "remove the app {user}",
  "app.rotate": "rotate the {kind} of the app {user}",
  "archive.conversation": "import conversations",
  "archive.file_content": "import the contents of files",
  "archive.files": "import files",
  "archive.messages": "import messages",
  "archive.reactions": "import reactions",
  "archive.settle": "finish importing conversations",
  "archive.users": "import people",
  "archives.delete": "delete an archive",
  "audit.retention.set": "set the audit log’s retention to {period}",
  "channel.archive": "archive {channel}",
  "channel.create": "create {channel}",
  "channel.delete": "delete {channel}",
  "channel.join": "add {user} to {channel}",
  "channel.kick": "remove {user} from {channel}",
  "channel.posting": "allow {mode} to post in {channel}",
  "channel.rename": "rename {channel}",
  "channel.unarchive": "unarchive {channel}",
  "emoji.add": "add the emoji :{name}:",
  "emoji.remove": "remove the emoji :{name}:",
  "emoji.rename": "rename the emoji :{name}:",
  "export.download": "download an export",
  "export.personal": "export their own data",
  "export.start": "start an export",
  "file.delete": "delete a file",
  "file.unpublish": "revoke a file’s public link",
  "import.start": "start an import",
  "import.upload": "upload an archive",
  "invitation.accept": "accept an invitation",
  "invitation.create": "create an invitation",
  "invitation.revoke": "revoke an invitation",
  "limits.set": "change the workspace’s limits",
  "message.delete": "delete a message in {channel}",
  "message.report": "report a message",
  "report.resolve": "close a report",
  "retention.set": "set the retention of messages and files to {period}",
  "scim.group.create": "create {usergroup}",
  "scim.group.delete": "delete {usergroup}",
  "scim.group.update": "update {usergroup}",
  "scim.token.create": "create a provisioning token",
  "scim.token.revoke": "revoke the provisioning token",
  "scim.user.create": "create the account of {user}",
  "scim.user.deactivate": "deactivate {user}",
  "scim.user.delete": "remove {user}",
  "scim.user.reactivate": "reactivate {user}",
  "scim.user.update": "update {user}",
  "settings.set": "set “{setting}” to “{value}”",
  "sso.account.created": "join through single sign-on",
  "sso.link": "link {user} to single sign-on",
  "sso.linked": "link their account to single sign-on",
  "sso.remove": "turn off single sign-on",
  "sso.set": "configure single sign-on",
  "sso.unlink": "unlink {user} from single sign-on",
  "sso.unlinked": "unlink their account from single sign-on",
  "storage.quota": "set the workspace’s storage quota to {bytes}",
  "storage.user_quota": "set a personal storage quota to {bytes}",
  "token.create": "create a token for {user}",
  "token.revoke": "revoke a token or webhook",
  "two_factor.disable": "turn off their two-factor sign-in",
  "two_factor.enable": "turn on their two-factor sign-in",
  "two_factor.renew_codes": "renew their recovery codes",
  "two_factor.set": "make two-factor sign-in {mode}",
  "user.create": "create the account of {user}",
  "user.deactivate": "deactivate {user}",
  "user.end_sessions": "end the sessions of {user}",
  "user.erase": "erase {user}",
  "user.link": "create a sign-in link for {user}",
  "user.reactivate": "reactivate {user}",
  "user.rename": "rename {user}",
  "user.reset_two_factor": "reset two-factor sign-in for {user}",
  "user.role": "make {user} {role}",
  "user.send_link": "send a sign-in link to {user}",
  "user.set_email": "change the email address of {user}",
  "user.set_password": "set their password",
  "user.sign_in": "sign in with {kind}",
  "user.verify_email": "verify their email address",
  "usergroup.add": "add {user} to {usergroup}",
  "usergroup.change": "change {usergroup}",
  "usergroup.create": "create {usergroup}",
  "usergroup.remove": "remove {user} from {usergroup}",
  "webhook.create": "create a webhook for {channel}",
  "workspace.create": "create the workspace",
  "workspace.delete": "delete the workspace",
  "workspace.rename": "rename the workspace",
  "workspace.transfer": "transfer ownership to {to}",
  "write_behind.set": "change how messages are stored",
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
  password: "a password",
  link: "a link",
  invitation: "an invitation",
  sso: "single sign-on",
};
const ROLES: Record<string, string> = {
  owner: "an owner",
  admin: "an administrator",
  member: "a member",
  guest: "a guest",
};

/** The names of the channels and user groups that the reader may see, by id. */
export type Names = Map<string, string>;

const person = (id: string) => (/^[UW]/.test(id) ? displayName(id) : "someone");
const WORDINGS: Record<string, (text: string, names: Names) => string | undefined> = {
  user: person,
  to: person,
  channel: (id, names) => (names.has(id) ? `#${names.get(id)}` : "a channel"),
  usergroup: (id, names) => (names.has(id) ? `the group ${names.get(id)}` : "a user group"),
  role: (role) => ROLES[role],
  setting: (setting) => SETTING_LABELS[setting],
  value: valueLabel,
  period: periodInWords,
  kind: (kind) => SIGN_IN_METHODS[kind] ?? kind.replace("-", " "),
  mode: (mode) => mode.replace("admins", "only administrators"),
};

export function actorOf({ who, via }: Entry): string {
  if (via === "user") return displayName(who);
  return via === "scim" ? "The identity provider" : "An operator";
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
  const template = verb === "report.resolve" && args.delete ? "delete a reported message" : ACTIONS[verb];
  const action = template?.replace(/\{(\w+)\}/g, fill) ?? `run ${verb}`;
  if (args.dry_run) return `previewed what it would mean to ${action}`;
  if (outcome !== "done") return `tried to ${action}`;
  return action.replace(/^\w+/, (word) => IRREGULAR[word] ?? word.replace(/e?$/, "ed"));
}

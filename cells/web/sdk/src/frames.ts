// The frames of `waggle.v1.json`. Fields with a default value are absent, and 64-bit integers are strings.

/** A 64-bit integer. Positions and times are below 2^53, so `Number()` converts them exactly. */
export type Int64 = string;

export interface SharedFile {
  id: string;
  name?: string;
  title?: string;
  mimetype?: string;
  size?: Int64;
  url?: string;
  altText?: string;
  width?: number;
  height?: number;
  thumbs?: number[];
  /** Absent if the file was stored without a virus scanner. Otherwise only a clean file can be downloaded. */
  scan?: "FILE_SCAN_PENDING" | "FILE_SCAN_CLEAN" | "FILE_SCAN_INFECTED" | "FILE_SCAN_UNSCANNABLE";
  deleted?: boolean;
}

export interface Content {
  /** Slack's markup, with `&`, `<` and `>` escaped. */
  text?: string;
  /** JSON text. */
  blocks?: string;
  /** JSON text. */
  attachments?: string;
  /** JSON text. */
  metadata?: string;
  username?: string;
  iconEmoji?: string;
  iconUrl?: string;
  botId?: string;
  redacted?: boolean;
  me?: boolean;
  /** Whether it announces a reminder that its sender has set. */
  reminder?: boolean;
  streamed?: boolean;
  streaming?: boolean;
  /** The original time of a message that was recovered from a lost region. */
  writtenUs?: Int64;
  /** Whether the server has posted this later in its sender's name, as it does with a scheduled message. */
  deferred?: boolean;
  /** Whether an edit has shown this reply in its channel too. */
  broadcastByEdit?: boolean;
  /** Whether the text has no formatting. */
  literal?: boolean;
  files?: SharedFile[];
}

/** A stored item. Only the most used kinds are typed; `proto/schema/item.proto` has all of them. */
export interface Item {
  pin?: { targetUs: Int64 };
  emoji?: { url?: string; aliasFor?: string };
  view?: { bot: string; body: string; hash?: string; previous?: string; errors?: string };
  command?: { description?: string };
  [kind: string]: unknown;
}

/** An entry of a channel's log. It has one of the fields from `posted` on, or a body that is not typed here. */
export interface LogEvent {
  seq: Int64;
  us: Int64;
  sender?: string;
  key?: string;
  countable?: Int64;
  broadcast?: Int64;
  past?: boolean;
  posted?: { content?: Content; threadUs?: Int64; replyBroadcast?: boolean; kind?: string; clientMsgId?: string };
  edited?: { targetUs: Int64; content?: Content; unfurled?: boolean };
  deleted?: { targetUs: Int64 };
  reacted?: { targetUs: Int64; name: string };
  unreacted?: { targetUs: Int64; name: string };
  joined?: { user: string; inviter?: string };
  left?: { user: string; by?: string };
  renamed?: { name: string; oldName?: string };
  topicSet?: { topic?: string };
  purposeSet?: { purpose?: string };
  archived?: object;
  unarchived?: object;
  created?: { name?: string; kind: string; members?: string[] };
  userAdded?: { user: string; name: string; realName?: string; bot?: boolean; admin?: boolean };
  userChanged?: { user: string; role?: string };
  conversationAdded?: { channel: string; name?: string; kind: string };
  conversationRenamed?: { channel: string; name?: string; archived?: boolean };
  conversationJoined?: { channel: string; seq?: Int64; kind: string };
  conversationLeft?: { channel: string; seq?: Int64 };
  marked?: { channel: string; targetUs: Int64; countable?: Int64; broadcast?: Int64 };
  mentioned?: { channel: string; targetUs: Int64 };
  whispered?: { channel: string; sender?: string; content?: Content; threadUs?: Int64 };
  /** `channel` is a public channel that was deleted. */
  erased?: { channel?: string };
  itemKept?: { id: string; item?: Item };
  itemDropped?: { kind?: string; id: string };
}

export interface Cursor {
  channel: string;
  seq?: Int64;
}

export interface Limits {
  frameBytesMax: number;
  postsInFlightMax: number;
  textCharsMax: number;
  pingIntervalMs: number;
  followsMax: number;
  activityIntervalMs?: number;
  pingTakesActivity?: boolean;
}

export interface Welcome {
  workspace: string;
  user: string;
  node: string;
  limits: Limits;
  following?: Cursor[];
  /** Rises whenever another region becomes the workspace's home. */
  generation?: number;
  rewound?: Cursor[];
  /** The WebSocket URL of each storing region. */
  regionUrls?: string[];
}

/** The durable position of a command. `seq` is absent if there was nothing to do. */
export interface Ack {
  channel: string;
  seq?: Int64;
  us?: Int64;
  ts?: string;
  retried?: boolean;
}

export interface Refused {
  code: string;
  detail?: string;
  retryAfterMs?: number;
  state?: "not_applied" | "unknown";
}

export interface Page {
  channel: string;
  events?: LogEvent[];
  tail?: Int64;
}

/** A user or a bot. `email` needs the scope `users:read.email`. */
export interface User {
  id: string;
  name: string;
  realName?: string;
  displayName?: string;
  email?: string;
  bot?: boolean;
  botId?: string;
  admin?: boolean;
  owner?: boolean;
  guest?: boolean;
  deactivated?: boolean;
  profile?: Partial<
    Record<"title" | "phone" | "pronouns" | "photoUrl" | "statusText" | "statusEmoji" | "statusUntilUs" | "tz", string>
  >;
}

export interface Channel {
  id: string;
  name?: string;
  kind: string;
  member?: boolean;
  archived?: boolean;
  memberCount?: number;
}

/** The user's conversations, whose counts include the events up to `seq`. `users` starts with the user. */
export interface FirstScreen {
  workspaceName: string;
  users: User[];
  conversations: {
    channel: Channel;
    members?: string[];
    seq?: Int64;
    readUs?: Int64;
    unread?: Int64;
    mentions?: Int64;
  }[];
}

/** A query may ask for 100 results in all. */
export interface Query {
  /** The start of a name, or of a word in it. */
  text?: string;
  /** The number of users to find by `text`. */
  users?: number;
  /** The number of channels to find by `text`. */
  channels?: number;
  /** Ids of users, bots and conversations. */
  ids?: string[];
  /** Complete names: `@handle` or `#channel`. */
  names?: string[];
}

export interface Results {
  users: User[];
  channels: Channel[];
}

export interface ServerFrame {
  re?: Int64;
  welcome?: Welcome;
  ack?: Ack;
  accepted?: { channel: string; key: string };
  refused?: Refused;
  deliver?: { channel: string; events?: LogEvent[] };
  beacon?: { tails?: Cursor[] };
  skipTo?: { channel: string; seq: Int64 };
  goAway?: { reason?: string; delayMs?: number; address?: string };
  typed?: { channel: string; user: string; threadUs?: string };
  page?: Page;
  firstScreen?: Partial<FirstScreen> & { next?: string };
  results?: Partial<Results>;
  profiles?: { users?: User[] };
  here?: { active?: string[]; away?: string[] };
}

/** The commands that change a log. A message is identified by its time in microseconds. */
export interface Commands {
  post: { channel: string; content: Content; threadUs?: number; replyBroadcast?: boolean };
  edit: { channel: string; targetUs: number; content: Content };
  delete: { channel: string; targetUs: number };
  react: { channel: string; targetUs: number; name: string };
  unreact: { channel: string; targetUs: number; name: string };
  join: { channel: string };
  leave: { channel: string };
  mark: { channel: string; targetUs: number };
  open: { users: string[] };
}

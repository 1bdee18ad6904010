// The code under test. It is bundled on its own, so that each page of a test can load it with fresh state.

export { h, render } from "preact";
export * from "../blocks/RichText";
export * from "../composer/content";
export * from "../composer/lines";
export { fromDocument, toDocument } from "../composer/rich/schema";
export * from "../messages/rows";
export * from "../state/connection";
export * from "../state/conversations";
export * from "../state/drafts";
export * from "../state/emoji";
export * from "../state/marks";
export { announcement, permission } from "../state/notifications";
export * from "../state/pending";
export * from "../state/receipts";
export { address } from "../state/router";
export * from "../state/storage";
export * from "../state/sync";
export * from "../state/threads";
export * from "../state/timeline";
export * from "../text/Markdown";
export * from "../text/Mrkdwn";
export * from "../text/markup";
export * from "../text/messageText";

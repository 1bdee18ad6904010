// The inline parts of messages: links, mentions and emoji.

import type { ComponentChildren } from "preact";
import { showProfile } from "../screens/people";
import { findEmoji } from "../state/emoji";
import { myId } from "../state/http";
import { isSlackLink, useImportedPath } from "../state/importedLinks";
import { conversationPath } from "../state/router";
import { isMyUsergroup, usergroup } from "../state/usergroups";
import { withoutBidiControls } from "../state/users";
import { dateAndTime } from "../ui/format";
import { referenceText, safeImageUrl, safeUrl, splitReference, unescaped } from "./markup";

/** Opens the imported copy of its target, if there is one. */
function SlackLink({ href, children }: { href: string; children: ComponentChildren }) {
  const path = useImportedPath(href);
  return (
    <a
      href={path ?? href}
      title={path ? undefined : href}
      target={path ? undefined : "_blank"}
      rel="noopener noreferrer"
    >
      <bdi>{children}</bdi>
    </a>
  );
}

/** A link to a URL from a message. An unsafe URL leaves only the text. */
export function Link({ url, children }: { url: unknown; children: ComponentChildren }) {
  const href = safeUrl(url);
  if (!href) return <>{children}</>;
  if (isSlackLink(href)) return <SlackLink href={href}>{children}</SlackLink>;
  return (
    <a href={href} title={href} target="_blank" rel="noopener noreferrer">
      <bdi>{children}</bdi>
    </a>
  );
}

export function EmojiGlyph({ name }: { name: string }) {
  const emoji = findEmoji(name);
  const url = emoji?.url?.startsWith("/") ? emoji.url : safeImageUrl(emoji?.url);
  if (url) return <img class="emoji" src={url} alt={`:${name}:`} title={`:${name}:`} loading="lazy" />;
  if (!emoji?.char) return <>:{name}:</>;
  return (
    <span class="emoji" title={`:${name}:`}>
      {emoji.char}
    </span>
  );
}

/** Renders the inside of `<…>`. With `data-reference`, a copied mention is pasted as a mention. */
export function Reference({ inside }: { inside: string }) {
  const [target] = splitReference(inside);
  const id = target.slice(1);
  const text = withoutBidiControls(unescaped(referenceText(inside)));
  const seconds = target.match(/^!date\^(\d{1,11})\^/)?.[1];
  if (seconds) return <>{dateAndTime(Number(seconds) * 1e6)}</>;
  if (target.startsWith("@")) {
    return (
      <button
        type="button"
        class={`mention ${id === myId() ? "me" : ""}`}
        data-reference={target}
        onClick={(event) => showProfile(event, id)}
      >
        <bdi>{text}</bdi>
      </button>
    );
  }
  if (target.startsWith("#")) {
    return (
      <a class="mention" data-reference={target} href={conversationPath(id)}>
        <bdi>{text}</bdi>
      </a>
    );
  }
  if (target.startsWith("!subteam^")) {
    const group = target.slice("!subteam^".length);
    return (
      <bdi class={`mention ${isMyUsergroup(group) ? "me" : ""}`} data-reference={target} title={usergroup(group)?.name}>
        {text}
      </bdi>
    );
  }
  if (target.startsWith("!"))
    return (
      <bdi class="mention me" data-reference={target}>
        {text}
      </bdi>
    );
  return <Link url={unescaped(target)}>{text}</Link>;
}

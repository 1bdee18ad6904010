// The bar of links below a conversation's header.

import { ChevronDown, Link, Pencil, Plus, Trash2 } from "lucide";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { type Bookmark, bookmarks, followsBookmarks, loadBookmarks } from "../state/bookmarks";
import { type Conversation, conversationChanges } from "../state/conversations";
import { api, hasBooted, RequestError } from "../state/http";
import { mayPost } from "../state/rights";
import { EmojiGlyph } from "../text/inline";
import { safeUrl } from "../text/markup";
import { Field, Form, IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closer, confirmThen, Dialog, reporting, show, showMenu } from "../ui/overlay";

export const mayBookmark = (of: Conversation): boolean => of.isMember && !of.info?.is_archived && mayPost(of);

/** Reads a web address. One without a scheme means HTTPS. */
function webAddress(typed: string): URL {
  const address = /^[a-z]+:(?!\d)/i.test(typed) ? typed : `https://${typed}`;
  if (/^https?:\/\/[^\s/]+(\/|$)/i.test(address) && URL.canParse(address)) return new URL(address);
  throw new RequestError("invalid_link", t("Enter a web address, such as https://example.org."));
}

export function BookmarkDialog({ channel, bookmark }: { channel: string; bookmark?: Bookmark }): JSX.Element {
  const save = async ({ link = "", title = "" }: Record<string, string>): Promise<void> => {
    const { href, host } = webAddress(link.trim());
    const args = { channel_id: channel, link: href, title: title.trim() || host };
    const close = closer();
    if (bookmark) await api("bookmarks.edit", { ...args, bookmark_id: bookmark.id });
    else await api("bookmarks.add", { ...args, type: "link" });
    close();
  };
  return (
    <Dialog label={bookmark ? t("Edit bookmark") : t("Add a bookmark")}>
      <Form submit={t("Save")} onSubmit={save}>
        <Field
          label={t("Link")}
          name="link"
          inputMode="url"
          defaultValue={bookmark?.link}
          required
          autofocus
          maxLength={2048}
        />
        <Field
          label={t("Name")}
          name="title"
          defaultValue={bookmark?.title}
          maxLength={255}
          hint={t("Everyone in the conversation sees its bookmarks.")}
        />
      </Form>
    </Dialog>
  );
}

function showBookmarkMenu(event: Event, channel: string, bookmark: Bookmark): void {
  const question = {
    title: t("Remove {name}?", { name: bookmark.title }),
    body: t("The bookmark is removed for everyone."),
    yes: t("Remove"),
  };
  const remove = (): void => reporting(api("bookmarks.remove", { channel_id: channel, bookmark_id: bookmark.id }));
  showMenu(event, bookmark.title, [
    {
      label: t("Edit bookmark"),
      icon: Pencil,
      act: () => show(<BookmarkDialog channel={channel} bookmark={bookmark} />),
    },
    { label: t("Remove bookmark"), icon: Trash2, isDanger: true, act: () => confirmThen(question, remove) },
  ]);
}

export function Bookmarks({ of }: { of: Conversation }): JSX.Element | null {
  conversationChanges.track();
  useEffect(() => {
    if (hasBooted.value && (!of.isMember || !followsBookmarks(of.id))) void loadBookmarks(of.id);
  }, [of.id, hasBooted.value]);
  const list = bookmarks.value[of.id];
  if (!list?.length) return null;
  return (
    <ul class="bookmarks" aria-label={t("Bookmarks")}>
      {list.map((one) => (
        <li key={one.id}>
          <a href={safeUrl(one.link)} title={one.link} target="_blank" rel="noopener noreferrer">
            {one.emoji ? <EmojiGlyph name={one.emoji.replace(/^:|:$/g, "")} /> : <Icon of={Link} size={14} />}
            <bdi class="grow">{one.title}</bdi>
          </a>
          {mayBookmark(of) && (
            <IconButton
              icon={ChevronDown}
              label={t("Options for {name}", { name: one.title })}
              aria-haspopup="menu"
              onClick={(event) => showBookmarkMenu(event, of.id, one)}
            />
          )}
        </li>
      ))}
      {mayBookmark(of) && (
        <li>
          <IconButton
            icon={Plus}
            label={t("Add a bookmark")}
            onClick={() => show(<BookmarkDialog channel={of.id} />)}
          />
        </li>
      )}
    </ul>
  );
}

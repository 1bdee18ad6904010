// Leads from a reply that is shown in its conversation to its thread, and quotes that thread's first message.

import type { JSX } from "preact";
import type { Message } from "../state/message";
import { linkedMessages, useFetched } from "../state/previews";
import { conversationPath } from "../state/router";
import type { Timeline } from "../state/timeline";
import { withoutBidiControls } from "../state/users";
import { WithEmoji } from "../text/Mrkdwn";
import { plainText } from "../text/markup";
import { COLON, t } from "../ui/i18n";

const QUOTED_CHARS_MAX = 200;

function Quote({ of: { text, files } }: { of: Message }): JSX.Element | null {
  const words = withoutBidiControls(plainText(text) || (files?.[0]?.path && files[0].name) || "");
  if (!words) return null;
  return (
    <>
      {COLON}
      <bdi>
        <WithEmoji text={words.slice(0, QUOTED_CHARS_MAX)} />
      </bdi>
    </>
  );
}

function FetchedQuote({ channel, us }: { channel: string; us: number }): JSX.Element | null {
  const parent = useFetched(linkedMessages, channel, us);
  return parent && "text" in parent ? <Quote of={parent} /> : null;
}

export function ParentLink({ timeline, threadUs }: { timeline: Timeline; threadUs: number }): JSX.Element {
  timeline.changes.track();
  const parent = timeline.find(threadUs);
  return (
    <a class="replied" href={conversationPath(timeline.channel, threadUs)}>
      {t("Replied to a thread")}
      {parent ? <Quote of={parent} /> : <FetchedQuote channel={timeline.channel} us={threadUs} />}
    </a>
  );
}

// Lists what waits for the server or was refused by it, also in conversations that the user can no longer open.

import { CheckCheck, Copy } from "lucide";
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { describeChange, SendFailure } from "../messages/footers";
import { MessageBody } from "../messages/MessageBody";
import type { Badge } from "../navigation/pages";
import { PageHeader } from "../screens/PageHeader";
import { notice } from "../state/connection";
import { myId } from "../state/http";
import { fromContent } from "../state/message";
import { channelOf, failureOf, type Pending, unsent } from "../state/pending";
import { route } from "../state/router";
import { copiedText } from "../text/markup";
import { IconButton } from "../ui/controls";
import { shortTime } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { copy } from "../ui/overlay";
import { Empty } from "../ui/states";
import { Row } from "./DraftsPage";
import { UploadList } from "./UploadList";
import { WaitingActions } from "./waiting";

/** Counts waiting entries only without a connection, so that the link does not appear with each message. */
export function unsentBadge(): Badge {
  const { length: failed } = unsent.value.filter(({ failure }) => failure);
  return { total: notice.value ? unsent.value.length : failed, isUnread: failed > 0 };
}

/** Announces refusals until the user opens the list. A message in the open conversation announces its own. */
export function UnsentNotice(): JSX.Element | null {
  const { page, channel, threadUs = 0 } = route.value;
  const reviewed = useRef<Pending[]>([]);
  if (page === "unsent") reviewed.current = unsent.value;
  const isHere = ({ post }: Pending) => post && post.channel === channel && (post.threadUs ?? 0) === threadUs;
  const { length } = unsent.value.filter((one) => one.failure && !isHere(one) && !reviewed.current.includes(one));
  if (length === 0 || notice.value) return null;
  return (
    <p class="notice">
      {tn("{count} message or change was not sent.", "{count} messages or changes were not sent.", length)}{" "}
      <a class="text-button" href="/client/unsent">
        {t("Show unsent")}
      </a>
    </p>
  );
}

function UnsentRow({ entry }: { entry: Pending }): JSX.Element {
  const { key, post, change, sentMs, failure } = entry;
  const [channel, us] = [channelOf(entry), sentMs * 1000];
  const content = change?.kind === "edit" ? change.content : post?.content;
  const copyText = () => copy(copiedText(content?.text ?? ""), t("Text copied"));
  return (
    <Row
      channel={channel}
      threadUs={post?.threadUs ?? 0}
      time={failure ? shortTime(us) : t("Sending…")}
      actions={content && <IconButton icon={Copy} label={t("Copy text")} onClick={copyText} />}
    >
      {change && <p class="muted">{describeChange(change)}</p>}
      {content && (
        <MessageBody
          isQuoted
          channel={channel}
          message={{ ...fromContent(content), us, user: myId(), kind: "pending" }}
        />
      )}
      <UploadList draft={key} isFixed />
      <SendFailure of={{ key, failure: failureOf(entry) }} />
      <WaitingActions messageKey={key} />
    </Row>
  );
}

/** Lists the entries of one conversation, or of all. */
export function UnsentList({ channel }: { channel?: string }): JSX.Element | null {
  const entries = unsent.value.filter((one) => !channel || channelOf(one) === channel);
  if (entries.length === 0) return null;
  return (
    <div class="page unsent">
      <ul aria-label={t("Unsent")}>
        {entries.map((entry) => (
          <UnsentRow key={entry.key} entry={entry} />
        ))}
      </ul>
    </div>
  );
}

export function UnsentPage(): JSX.Element {
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Unsent")}</h1>
      </PageHeader>
      <UnsentList />
      {unsent.value.length === 0 && (
        <Empty icon={CheckCheck} title={t("Nothing is waiting")}>
          <p>{t("Messages and changes stay here until the server has accepted them.")}</p>
        </Empty>
      )}
    </div>
  );
}

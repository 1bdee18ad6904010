// Reported messages and public links to files.

import { Link, Trash, Unlink } from "lucide";
import { Avatar } from "../messages/Avatar";
import { REPORT_KINDS } from "../messages/Report";
import { toUs } from "../state/message";
import { permalink } from "../state/router";
import { displayName, withoutBidiControls } from "../state/users";
import { plainText } from "../text/markup";
import { Button } from "../ui/controls";
import { dateAndTime, fileSize } from "../ui/format";
import { t, tn, tx } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { admin, useList } from "./commands";
import { ask, Badge, Emblem, Named, Section } from "./parts";
import { type Actions, Table } from "./Table";

const REPORTS_SHOWN_MAX = 50;
const QUOTE_CHARS_MAX = 600;
const UNAVAILABLE = {
  hidden: t("The message is in a private conversation that you are not in, so you cannot read it."),
  deleted: t("The message has been deleted."),
};

interface Report {
  id: string;
  reporter: string;
  author: string;
  kind: keyof typeof REPORT_KINDS;
  note: string;
  created: number;
  state: "visible" | keyof typeof UNAVAILABLE;
  channel: string;
  channel_name: string;
  ts: string;
  text: string;
  files: string[];
}

interface PublicFile {
  id: string;
  user: string;
  name: string;
  size: number;
  created: number;
}

/** Shows a message as plain text, so that its links cannot be followed by accident. */
function Quote({ report: { state, text, files } }: { report: Report }) {
  if (state !== "visible") return <blockquote class="muted">{UNAVAILABLE[state]}</blockquote>;
  const plain = plainText(text);
  return (
    <blockquote dir="auto">
      {plain.length > QUOTE_CHARS_MAX ? `${plain.slice(0, QUOTE_CHARS_MAX)}…` : plain}
      {files.length > 0 && <p class="muted">{t("Files: {files}", { files: withoutBidiControls(files.join(", ")) })}</p>}
    </blockquote>
  );
}

function ReportCard({ report, reload }: { report: Report; reload(): void }) {
  const { id, author, reporter, note, channel_name } = report;
  const body = t("It is removed for everyone, and the report is closed. This cannot be undone.");
  const remove = () =>
    ask({ title: t("Delete the message?"), body, submit: t("Delete"), look: "danger" }, () =>
      admin("report.resolve", { id, delete: true }).then(reload),
    );
  return (
    <article class="admin-card admin-report" aria-label={t("Report about {name}", { name: displayName(author) })}>
      <div class="toolbar">
        <Named
          name={displayName(author)}
          detail={channel_name && t("in #{channelName}", { channelName: channel_name })}
          picture={<Avatar id={author} size={32} />}
        />
        <Badge look="bad">{REPORT_KINDS[report.kind]}</Badge>
      </div>
      <Quote report={report} />
      <small class="muted">
        {tx("Reported by {name} on {time}", {
          name: <bdi>{displayName(reporter)}</bdi>,
          time: dateAndTime(report.created * 1e6),
        })}
        {note && (
          <>
            : “<bdi>{note}</bdi>”
          </>
        )}
      </small>
      <div class="toolbar">
        <Button look="small" onClick={() => reporting(admin("report.resolve", { id }).then(reload))}>
          {t("Dismiss")}
        </Button>
        {report.state === "visible" && (
          <>
            <a class="button small" href={permalink(report.channel, toUs(report.ts))}>
              {t("Open")}
            </a>
            <Button look="small danger" onClick={remove}>
              {t("Delete message")}
            </Button>
          </>
        )}
      </div>
    </article>
  );
}

function Reports() {
  const { value, placeholder, reload } = useList<Report>("report.list", "reports");
  const reports = [...(value?.rows ?? [])].sort((a, b) => a.created - b.created);
  const more = reports.length - REPORTS_SHOWN_MAX;
  return (
    <Section
      title={t("Reported messages")}
      hint={t("Anyone can report a message from its menu. The oldest report is first.")}
    >
      {!value && placeholder}
      {value && reports.length === 0 && <p class="admin-empty">{t("There are no open reports.")}</p>}
      {reports.slice(0, REPORTS_SHOWN_MAX).map((report) => (
        <ReportCard key={report.id} report={report} reload={reload} />
      ))}
      {more > 0 && (
        <p class="note">
          {tn(
            "{count} more report will appear as you close these.",
            "{count} more reports will appear as you close these.",
            more,
          )}
        </p>
      )}
    </Section>
  );
}

const fileName = ({ name }: PublicFile) => withoutBidiControls(name) || t("A private file");

function fileActions(file: PublicFile, reload: () => void): Actions {
  const confirmed = (label: string, verb: string, body: string) => ({
    label,
    act: () =>
      ask({ title: fileName(file), body, submit: label, look: "danger" }, () =>
        admin(verb, { file: file.id }).then(reload),
      ),
  });
  const removal = confirmed(t("Delete file"), "file.delete", t("It is removed for everyone. This cannot be undone."));
  return [
    {
      icon: Unlink,
      ...confirmed(t("Revoke link"), "file.unpublish", t("The public link stops working. The file stays.")),
    },
    file.name !== "" && { icon: Trash, isDanger: true, ...removal },
  ];
}

const COLUMNS = {
  [t("File")]: (file: PublicFile) => (
    <Named name={fileName(file)} detail={fileSize(file.size)} picture={<Emblem of={Link} />} />
  ),
  [t("Uploaded by")]: (file: PublicFile) => <bdi>{displayName(file.user)}</bdi>,
  [t("Uploaded")]: (file: PublicFile) => dateAndTime(file.created * 1e6),
};

export function Moderation() {
  const { value, placeholder, reload } = useList<PublicFile>("file.links", "links");
  return (
    <>
      <Reports />
      <Section
        title={t("Public links")}
        hint={t("Anyone who has such a link can download the file without signing in.")}
      >
        {value ? (
          <Table
            label={t("Public links")}
            {...value}
            columns={COLUMNS}
            name={fileName}
            words={(file) => `${file.name} ${displayName(file.user)}`}
            actions={(file) => fileActions(file, reload)}
            empty={t("No file has a public link.")}
          />
        ) : (
          placeholder
        )}
      </Section>
    </>
  );
}

// Lets an owner hand out links to the people who have never signed in.

import { signal } from "@preact/signals";
import { Download, KeyRound } from "lucide";
import { useState } from "preact/hooks";
import { explain } from "../state/errors";
import { withoutBidiControls } from "../state/users";
import { Button } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { admin, useList } from "./commands";
import { ask, Named, Progress, Section, showSecrets } from "./parts";
import { sortedBy, Table } from "./Table";

/** After this many failures in a row, the cause is not a single account. */
const FAILURES_MAX = 5;
/** Keeps a long list at half of the session's rate limit. */
const LINK_INTERVAL_MS = 40;

interface Person {
  id: string;
  name: string;
  real_name: string;
  email: string;
}

const nameOf = (person: Person) => withoutBidiControls(person.real_name || person.name);
const createLink = async ({ id }: Person) => (await admin<{ url: string }>("user.first_link", { user: id })).url;
const WARNING = t(
  "Whoever has a link can sign in as that person and read their private conversations. It works once, within 7 days, and replaces their earlier link. The audit log records it.",
);

function askForOne(person: Person): void {
  const title = t("First sign-in link for {name}", { name: nameOf(person) });
  ask({ title, body: WARNING, submit: t("Create link") }, async () =>
    showSecrets(title, { [t("Link")]: await createLink(person) }),
  );
}

/** The names come from an archive, and a spreadsheet would run one that starts like a formula. */
const cell = (text: string) => `"${text.replace(/^\s*[=+@-]/, "'$&").replaceAll('"', '""')}"`;

function saveCsv(rows: string[][]): void {
  const lines = rows.map((row) => `${row.map(cell).join()}\r\n`);
  // Excel reads the file as UTF-8 only with a byte order mark.
  const href = URL.createObjectURL(new Blob(["\ufeff", ...lines], { type: "text/csv" }));
  Object.assign(document.createElement("a"), { href, download: "sign-in-links.csv" }).click();
}

/** Each link is its own command, so the audit log names each person. Closing the dialog stops after the current one. */
function askForAll(people: Person[]): void {
  const done = signal(0);
  const Status = () =>
    done.value > 0 && <Progress label={t("Creating links")} done={done.value} total={people.length} />;
  const body = (
    <>
      <p>{WARNING}</p>
      <Status />
    </>
  );
  const title = tn("Create {count} link?", "Create {count} links?", people.length);
  ask({ title, body, submit: t("Create and download") }, async (_, form) => {
    const rows: string[][] = [];
    let [failures, failure]: [number, unknown] = [0, undefined];
    for (const [index, person] of people.entries()) {
      if (failures === FAILURES_MAX || !form.isConnected) break;
      const pause = new Promise((resolve) => setTimeout(resolve, LINK_INTERVAL_MS));
      try {
        rows.push([person.real_name, person.name, person.email, await createLink(person)]);
        failures = 0;
      } catch (error) {
        [failures, failure] = [failures + 1, error];
      }
      done.value = index + 1;
      await pause;
    }
    done.value = 0;
    if (rows.length === 0) throw failure;
    saveCsv([["name", "handle", "email", "link"], ...rows]);
    const counts = { count: rows.length, total: people.length };
    if (failure) showSecrets(t("The file has {count} of {total} links", counts), {}, [explain(failure)]);
  });
}

function Newcomers() {
  const { value, placeholder } = useList<Person>("user.list_unused", "users");
  if (!value) return placeholder;
  const rows = sortedBy(value.rows, nameOf);
  return (
    <Table
      {...value}
      label={t("People")}
      rows={rows}
      name={nameOf}
      words={({ real_name, name, email }) => `${real_name} ${name} ${email}`}
      columns={{
        [t("Name")]: (person) => <Named name={nameOf(person)} detail={`@${person.name}`} />,
        [t("Email")]: ({ email }) => email,
        [t("Link")]: (person) => (
          <Button look="small" onClick={() => askForOne(person)}>
            {t("Create link")}
          </Button>
        ),
      }}
      tools={
        rows.length > 0 && (
          <Button icon={Download} onClick={() => askForAll(rows)}>
            {t("Links for everyone")}
          </Button>
        )
      }
      empty={t("Nobody is waiting for a first sign-in.")}
    />
  );
}

/** The list costs the server a read for each account, so it is loaded on request. `imports` changes after an import. */
export function FirstLinks({ imports }: { imports: string }) {
  const [requests, setRequests] = useState(0);
  return (
    <Section
      title={t("First sign-in links")}
      hint={t("Imported people have no password. Give a link to each person who has never signed in.")}
      actions={
        <Button icon={KeyRound} onClick={() => setRequests(requests + 1)}>
          {requests ? t("Refresh the list") : t("Show who needs one")}
        </Button>
      }
    >
      {requests > 0 && <Newcomers key={`${requests} ${imports}`} />}
    </Section>
  );
}

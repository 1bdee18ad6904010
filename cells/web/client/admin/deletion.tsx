// Permanent deletions: the dry run, the typed confirmation, and the job's progress.

import { useEffect, useState } from "preact/hooks";
import { explain } from "../state/errors";
import { RequestError } from "../state/http";
import { Button, Field, Form } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";
import { closeOverlay, Dialog } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { admin, read, useAdmin, usePolling } from "./commands";
import { Badge, Facts, Named, Progress, Section, Toggle } from "./parts";
import { Table } from "./Table";

interface Plan {
  id: string;
  confirm: string;
  counts: { what: string; count: number; at_least: boolean }[];
}

interface Job {
  id: string;
  kind: keyof typeof KINDS;
  state: "running" | "done";
  step: string;
  percent: number;
  started: number;
}

const KINDS = { channel: t("A channel"), user: t("A person"), workspace: t("The workspace") };
const STEPS: Record<string, string> = {
  access: t("Ending access"),
  conversations: t("Clearing conversations"),
  files: t("Deleting files"),
  logs: t("Clearing the history"),
  audit: t("Removing names from the audit log"),
};

function useJobs() {
  const jobs = useAdmin<{ deletions: Job[] }>("deletion.list");
  usePolling(jobs, Boolean(jobs.value?.deletions.some(({ state }) => state === "running")));
  return jobs;
}

const JobProgress = ({ job }: { job: Job }) => (
  <Progress label={`${STEPS[job.step] ?? t("Finishing")}…`} done={job.percent} total={100} />
);

function Running({ id, onDone }: { id: string; onDone(): void }) {
  const { value, placeholder } = useJobs();
  const job = value?.deletions.find((one) => one.id === id);
  const isDone = job?.state === "done";
  useEffect(() => void (isDone && onDone()), [isDone]);
  if (!value) return placeholder;
  return (
    <>
      {job && !isDone && <JobProgress job={job} />}
      <p role="status">
        {isDone ? t("The deletion is complete.") : t("The deletion goes on if you close this. “General” lists it.")}
      </p>
      <div class="dialog-actions">
        <Button look="primary" onClick={closeOverlay}>
          {t("Done")}
        </Button>
      </div>
    </>
  );
}

interface DeletionProps {
  title: string;
  effect: string;
  verb: string;
  args?: object;
  /** The labels of the command's flags, by argument. */
  options?: Record<string, string>;
  submit: string;
  /** Replaces the request that starts the job, and the progress after it. */
  start?(confirm: string): Promise<void>;
  /** Called when the job has started, and again when it is done. */
  onChange?(): void;
}

/** The labels of the kinds of object that the server counts. */
const COUNTED: Record<string, string> = {
  conversations: t("Conversations"),
  files: t("Files"),
  members: t("Members"),
  messages: t("Messages"),
  users: t("Users"),
};

function Counts({ plan }: { plan: Plan }) {
  const entries = plan.counts.map(({ what, count, at_least }) => [
    COUNTED[what] ?? what,
    at_least ? t("{count} or more", { count }) : count.toLocaleString(),
  ]);
  return entries.length > 0 ? <Facts of={Object.fromEntries(entries)} /> : null;
}

export function DeletionDialog({ title, effect, verb, args, options = {}, submit, start, onChange }: DeletionProps) {
  const [flags, setFlags] = useState<Record<string, boolean>>({});
  const [startedId, setStartedId] = useState("");
  const dryRun = useLoaded(() => read<Plan>(verb, { ...args, ...flags, dry_run: true }), [flags]);
  const plan = dryRun.value;
  const run = async ({ confirm = "" }: Record<string, string>) => {
    if (confirm !== plan?.confirm)
      throw new RequestError("mismatch", t("The name does not match. Nothing was deleted."));
    if (start) return start(confirm);
    setStartedId((await admin<Plan>(verb, { ...args, ...flags, confirm })).id);
    onChange?.();
  };
  const form = plan && (
    <Form submit={submit} look="danger" onSubmit={run}>
      <p>
        {effect} <strong>{t("This cannot be undone.")}</strong>
      </p>
      {Object.keys(options).length > 0 && (
        <div>
          {Object.entries(options).map(([flag, label]) => (
            <Toggle key={flag} label={label} onChange={() => setFlags({ ...flags, [flag]: !flags[flag] })} />
          ))}
        </div>
      )}
      <Counts plan={plan} />
      <Field
        label={t("Type “{confirm}” to confirm", { confirm: plan.confirm })}
        name="confirm"
        required
        autocomplete="off"
        autocapitalize="off"
      />
    </Form>
  );
  const waiting = dryRun.error ? (
    <p class="form-error" role="alert">
      {explain(dryRun.error)}
    </p>
  ) : (
    dryRun.placeholder
  );
  return (
    <Dialog label={title}>
      {startedId ? <Running id={startedId} onDone={() => onChange?.()} /> : (form ?? waiting)}
    </Dialog>
  );
}

const COLUMNS = {
  [t("Subject")]: (job: Job) => <Named name={KINDS[job.kind]} detail={job.id} />,
  [t("Started")]: (job: Job) => dateAndTime(job.started * 1e6),
  [t("State")]: (job: Job) =>
    job.state === "done" ? <Badge look="good">{t("Deleted")}</Badge> : <JobProgress job={job} />,
};

export function Deletions() {
  const { value, placeholder } = useJobs();
  return (
    <Section title={t("Deletions")} hint={t("Deleted channels and erased people. Their names are not kept.")}>
      {value ? (
        <Table
          label={t("Deletions")}
          rows={value.deletions}
          columns={COLUMNS}
          name={({ id }) => id}
          empty={t("Nothing has been deleted.")}
        />
      ) : (
        placeholder
      )}
    </Section>
  );
}

// Exports the workspace, and imports an export from Slack, Mattermost or Waggle.

import { useSignal } from "@preact/signals";
import { Download, Upload } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import { hasStopped, type Job, JobCard, useJobs } from "../screens/archives";
import { explain } from "../state/errors";
import { isOwner } from "../state/rights";
import { send } from "../state/transfer";
import { Button, FormError } from "../ui/controls";
import { t } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { admin } from "./commands";
import { FirstLinks } from "./FirstLinks";
import { ask, Progress, Section, SelectField, Toggle } from "./parts";

interface Props {
  jobs: Job[];
  reload(): void;
}

function Exports({ jobs, reload }: Props) {
  const start = (all: boolean, files: boolean) => admin("export.start", { all, files }).finally(reload);
  const again = ({ id, all, files }: Job) => reporting(admin("archives.delete", { id }).then(() => start(all, files)));
  const body = (
    <>
      <p>{t("An export has everybody's profile and all public channels.")}</p>
      <Toggle name="files" label={t("Include the contents of files")} defaultChecked />
      <Toggle
        name="all"
        label={t("Include my private channels and direct messages")}
        hint={t("Conversations that you are not in are never included.")}
      />
    </>
  );
  const open = () =>
    ask({ title: t("Export the workspace"), body, submit: t("Start export") }, ({ all, files }) =>
      start(!!all, !!files),
    );
  const title = ({ all, files }: Job) =>
    (all ? t("Public channels and your conversations") : t("Public channels")) + (files ? `, ${t("with files")}` : "");
  return (
    <Section
      title={t("Export")}
      hint={t("A ZIP file in Slack's format. Only you can download it, for 24 hours.")}
      actions={
        <Button icon={Download} onClick={open}>
          {t("New export")}
        </Button>
      }
    >
      {jobs.length === 0 && <p class="admin-empty">{t("You have no recent exports.")}</p>}
      {jobs.map((job) => (
        <JobCard key={job.id} job={job} title={title(job)} reload={reload}>
          {hasStopped(job) && (
            <Button look="small" onClick={() => again(job)}>
              {t("Run again")}
            </Button>
          )}
        </JobCard>
      ))}
    </Section>
  );
}

/** The choice of all teams. No team has such a name. */
const ALL_TEAMS = "*";

function TeamChoice({ job }: { job: Job }) {
  const initial = job.merge_teams ? ALL_TEAMS : (job.team ?? job.teams?.[0]);
  const [picked, setPicked] = useState(initial);
  const teams = Object.fromEntries((job.teams ?? []).map((team) => [team, team]));
  return (
    <>
      <SelectField
        name="team"
        label={t("Team to import")}
        options={{ ...teams, [ALL_TEAMS]: t("All teams, merged") }}
        initial={initial}
        onPick={setPicked}
      />
      {picked === ALL_TEAMS && (
        <Toggle
          name="widen"
          label={t("Let people read the public channels of other teams")}
          hint={t("Every member of a workspace can read all of its public channels.")}
          defaultChecked={job.widen_access}
        />
      )}
    </>
  );
}

/** Asks which teams of a Mattermost export to import, and previews that choice. */
function chooseTeams(job: Job, reload: () => void) {
  const request = { title: t("Choose teams"), body: <TeamChoice job={job} />, submit: t("Show preview") };
  ask(request, ({ team, widen }) => {
    const choice = team === ALL_TEAMS ? { merge_teams: true, widen_access: !!widen } : { team };
    return admin("import.start", { id: job.id, dry_run: true, files: true, ...choice }).finally(reload);
  });
}

function ImportCard({ job, reload }: { job: Job; reload(): void }) {
  const { id, team, merge_teams, widen_access } = job;
  const start = (dry_run: boolean, files: boolean) =>
    admin("import.start", { id, dry_run, files, team, merge_teams, widen_access }).finally(reload);
  const body = (
    <>
      <p>
        {t(
          "This adds the archive's people, conversations and messages, and cannot be undone. It does not change the profiles, roles or private conversations that are already here.",
        )}
      </p>
      <Toggle
        name="files"
        label={t("Store the files")}
        hint={t("The server downloads those that the archive only links to.")}
        defaultChecked
      />
    </>
  );
  const open = () =>
    ask({ title: t("Import this archive?"), body, submit: t("Start import") }, ({ files }) => start(false, !!files));
  return (
    <JobCard job={job} title={job.dry_run ? t("Preview of an import") : t("Import")} reload={reload}>
      {!!job.teams?.length && (hasStopped(job) || job.state === "done") && (
        <Button look={team || merge_teams ? "small" : "small primary"} onClick={() => chooseTeams(job, reload)}>
          {t("Choose teams")}
        </Button>
      )}
      {hasStopped(job) && (
        <Button look="small" onClick={() => reporting(start(job.dry_run, job.files))}>
          {t("Run again")}
        </Button>
      )}
      {job.state === "done" && (
        <Button look={job.dry_run ? "small primary" : "small"} onClick={open}>
          {job.dry_run ? t("Import") : t("Run again")}
        </Button>
      )}
    </JobCard>
  );
}

function Imports({ jobs, reload }: Props) {
  const picker = useRef<HTMLInputElement>(null);
  const progress = useSignal(0);
  const [sending, setSending] = useState<{ name: string; abort: AbortController }>();
  const [error, setError] = useState("");
  useEffect(() => () => sending?.abort.abort(), [sending]);
  const picked = async ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
    const [file, abort] = [currentTarget.files?.[0], new AbortController()];
    currentTarget.value = "";
    if (!file) return;
    progress.value = 0;
    setError("");
    setSending({ name: file.name, abort });
    try {
      const { id, url } = await admin<{ id: string; url: string }>("import.upload", { bytes: file.size });
      await send(url, file, progress, abort.signal);
      await admin("import.start", { id, dry_run: true, files: true });
    } catch (failure) {
      if (!abort.signal.aborted) setError(explain(failure));
    }
    setSending(undefined);
    reload();
  };
  const action = sending ? (
    <Button onClick={() => sending.abort.abort()}>{t("Cancel upload")}</Button>
  ) : (
    <Button icon={Upload} onClick={() => picker.current?.click()}>
      {t("Upload an archive")}
    </Button>
  );
  return (
    <Section
      title={t("Import")}
      hint={t("Upload an export from Slack, Mattermost or Waggle. You see a preview before anything changes.")}
      actions={action}
    >
      <input ref={picker} type="file" accept=".zip,.jsonl,.json,application/zip" hidden onChange={picked} />
      {sending && (
        <Progress
          label={t("Uploading {name}. Stay on this page.", { name: sending.name })}
          done={progress.value}
          total={1}
        />
      )}
      {error && <FormError text={error} />}
      {jobs.length === 0 && !sending && <p class="admin-empty">{t("You have no recent imports.")}</p>}
      {jobs.map((job) => (
        <ImportCard key={job.id} job={job} reload={reload} />
      ))}
    </Section>
  );
}

export function Transfer() {
  const { value, placeholder, reload } = useJobs();
  if (!value) return placeholder;
  const imported = value.filter(({ kind, state, dry_run }) => kind === "import" && state === "done" && !dry_run);
  return (
    <>
      <Imports jobs={value.filter(({ kind }) => kind === "import")} reload={reload} />
      {isOwner.value && <FirstLinks imports={imported.map(({ id }) => id).join()} />}
      <Exports jobs={value.filter(({ kind }) => kind === "export")} reload={reload} />
    </>
  );
}

// The storage that files use, and the quotas of people.

import { Gauge } from "lucide";
import { Avatar } from "../messages/Avatar";
import { displayName } from "../state/users";
import { Button, Field } from "../ui/controls";
import { fileSize, plural } from "../ui/format";
import { admin, useAdmin } from "./commands";
import { ask, Badge, Named, Progress, Section } from "./parts";
import { Table } from "./Table";

/** The share of a quota from which the page warns. */
const NEARLY_FULL = 0.9;
/** The server lists at most this many people. */
const USERS_MAX = 500;

type Quota = number | "unlimited" | "default";

interface Usage {
  bytes: number;
  files: number;
  quota: Quota;
}

type Person = Usage & { user: string; name: string };

function Warning({ bytes, quota }: { bytes: number; quota: Quota }) {
  if (typeof quota !== "number" || bytes < quota * NEARLY_FULL) return null;
  return bytes < quota ? <Badge look="warn">Nearly full</Badge> : <Badge look="bad">Full</Badge>;
}

/** Asks for one person's quota or, without `user`, for the default. */
function editQuota(quota: Quota, reload: () => void, user?: string): void {
  const initial = typeof quota === "number" ? fileSize(quota) : user && quota === "unlimited" ? quota : "";
  const hint = `A size such as 500 MB or 5 GB${user ? ", or “unlimited”" : ""}. Leave it empty for ${user ? "the default" : "no limit"}. A lower quota deletes no files.`;
  const body = <Field label="Quota" name="bytes" defaultValue={initial} hint={hint} autocomplete="off" />;
  const title = `Quota for ${user ? displayName(user) : "each person"}`;
  ask({ title, body, submit: "Save", done: "Quota saved" }, ({ bytes }) =>
    admin("storage.user_quota", { user, bytes: bytes?.trim() || "default" }).then(reload),
  );
}

export function Storage() {
  const { value, placeholder, reload } = useAdmin<Usage & { user_quota: Quota; users: Person[] }>("storage.show");
  if (!value) return placeholder;
  const { bytes, files, quota, user_quota, users } = value;
  const quotaCell = (person: Person) => {
    const own = person.quota === "default" ? user_quota : person.quota;
    return (
      <>
        {typeof own === "number" ? `Up to ${fileSize(own)}` : "No limit"}{" "}
        {person.quota !== "default" && <Badge>Custom</Badge>}
        <Warning bytes={person.bytes} quota={own} />
      </>
    );
  };
  const rule = typeof user_quota === "number" ? `each may store ${fileSize(user_quota)}` : "there is no limit for each";
  return (
    <>
      <Section title="Workspace" hint="Only the server's operator can change the workspace's quota.">
        <p>
          <strong>{fileSize(bytes)}</strong> in {plural(files, "file")}
          {quota === "unlimited" && ", with no quota"} <Warning bytes={bytes} quota={quota} />
        </p>
        {typeof quota === "number" && (
          <Progress
            label={`${fileSize(Math.max(0, quota - bytes))} of ${fileSize(quota)} free`}
            done={bytes}
            total={quota || 1}
          />
        )}
      </Section>
      <Section
        title="People and bots"
        hint={`By default, ${rule}.${users.length >= USERS_MAX ? ` These ${USERS_MAX} store the most.` : ""}`}
        actions={
          <Button icon={Gauge} onClick={() => editQuota(user_quota, reload)}>
            Set default quota
          </Button>
        }
      >
        <Table
          label="People"
          rows={users}
          name={({ name }) => name}
          words={({ user, name }) => `${name} ${displayName(user)}`}
          columns={{
            Name: ({ user, name }) => (
              <Named name={displayName(user)} detail={`@${name}`} picture={<Avatar id={user} size={32} />} />
            ),
            Used: (person) =>
              person.files ? `${fileSize(person.bytes)} in ${plural(person.files, "file")}` : "No files",
            Quota: quotaCell,
          }}
          actions={(person) => [
            { label: "Set quota", icon: Gauge, act: () => editQuota(person.quota, reload, person.user) },
          ]}
          empty="Nobody is here yet."
        />
      </Section>
    </>
  );
}

// The storage that files use, and the quotas of people.

import { Gauge } from "lucide";
import { Avatar } from "../messages/Avatar";
import { displayName } from "../state/users";
import { Button, Field } from "../ui/controls";
import { fileSize } from "../ui/format";
import { COMMA, t, tn, tx } from "../ui/i18n";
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
  return bytes < quota ? <Badge look="warn">{t("Nearly full")}</Badge> : <Badge look="bad">{t("Full")}</Badge>;
}

/** Asks for one person's quota or, without `user`, for the default. */
function editQuota(quota: Quota, reload: () => void, user?: string): void {
  const initial = typeof quota === "number" ? fileSize(quota) : user && quota === "unlimited" ? quota : "";
  const hint = user
    ? t(
        "A size such as 500 MB or 5 GB, or “unlimited”. Leave it empty for the default. A lower quota deletes no files.",
      )
    : t("A size such as 500 MB or 5 GB. Leave it empty for no limit. A lower quota deletes no files.");
  const body = <Field label={t("Quota")} name="bytes" defaultValue={initial} hint={hint} autocomplete="off" />;
  const title = user ? t("Quota for {name}", { name: displayName(user) }) : t("Quota for each person");
  ask({ title, body, submit: t("Save"), done: t("Quota saved") }, ({ bytes }) =>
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
        {typeof own === "number" ? t("Up to {size}", { size: fileSize(own) }) : t("No limit")}{" "}
        {person.quota !== "default" && <Badge>{t("Custom")}</Badge>}
        <Warning bytes={person.bytes} quota={own} />
      </>
    );
  };
  const rule =
    typeof user_quota === "number"
      ? t("By default, each may store {size}.", { size: fileSize(user_quota) })
      : t("By default, there is no limit for each.");
  return (
    <>
      <Section title={t("Workspace")} hint={t("Only the server's operator can change the workspace's quota.")}>
        <p>
          {tx("{size} in {amount}", {
            size: <strong>{fileSize(bytes)}</strong>,
            amount: tn("{count} file", "{count} files", files),
          })}
          {quota === "unlimited" && COMMA + t("with no quota")} <Warning bytes={bytes} quota={quota} />
        </p>
        {typeof quota === "number" && (
          <Progress
            label={t("{size} of {quota} free", { size: fileSize(Math.max(0, quota - bytes)), quota: fileSize(quota) })}
            done={bytes}
            total={quota || 1}
          />
        )}
      </Section>
      <Section
        title={t("People and bots")}
        hint={users.length < USERS_MAX ? rule : `${rule} ${t("These {count} store the most.", { count: USERS_MAX })}`}
        actions={
          <Button icon={Gauge} onClick={() => editQuota(user_quota, reload)}>
            {t("Set default quota")}
          </Button>
        }
      >
        <Table
          label={t("People")}
          rows={users}
          name={({ name }) => name}
          words={({ user, name }) => `${name} ${displayName(user)}`}
          columns={{
            [t("Name")]: ({ user, name }) => (
              <Named name={displayName(user)} detail={`@${name}`} picture={<Avatar id={user} size={32} />} />
            ),
            [t("Used")]: (person) =>
              person.files
                ? t("{size} in {amount}", {
                    size: fileSize(person.bytes),
                    amount: tn("{count} file", "{count} files", person.files),
                  })
                : t("No files"),
            [t("Quota")]: quotaCell,
          }}
          actions={(person) => [
            { label: t("Set quota"), icon: Gauge, act: () => editQuota(person.quota, reload, person.user) },
          ]}
          empty={t("Nobody is here yet.")}
        />
      </Section>
    </>
  );
}

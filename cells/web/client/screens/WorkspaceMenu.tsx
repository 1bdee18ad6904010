// Switches between the workspaces to which this browser is signed in.

import { Check, ChevronDown, Plus } from "lucide";
import { useEffect } from "preact/hooks";
import { retrying, type Session, session, web } from "../state/http";
import { checkWorkspaces, hasUnreadElsewhere, hasUnreadIn } from "../state/otherWorkspaces";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { Dialog, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";

const ELSEWHERE = t("Unread messages in another workspace");

interface SignedIn {
  team: Session["team"];
  user: { name: string };
}

export const signedInWorkspaces = async () =>
  (await retrying(() => web<{ workspaces: SignedIn[] }>("workspaces"))).workspaces;

/** The links lead out of /client, so that the page loads again. They also open in a new tab. */
export function WorkspaceList({ of }: { of: SignedIn[] }) {
  return (
    <ul class="workspace-list" aria-label={t("Your workspaces")}>
      {[...of]
        .sort((one, other) => one.team.name.localeCompare(other.team.name))
        .map(({ team, user }) => (
          <li key={team.id}>
            <a href={`/?team=${team.id}`} aria-current={team.id === session.value?.team.id}>
              <span class="emblem" aria-hidden="true">
                {[...team.name][0]?.toUpperCase()}
              </span>
              <span class="grow">
                <bdi>{team.name}</bdi>
                <small>
                  <bdi>@{user.name}</bdi>
                </small>
              </span>
              {hasUnreadIn(team.id) && <span class="workspace-unread">{t("Unread")}</span>}
              {team.id === session.value?.team.id && <Icon of={Check} />}
            </a>
          </li>
        ))}
    </ul>
  );
}

function Workspaces() {
  const { value, placeholder } = useLoaded(signedInWorkspaces, []);
  useEffect(() => value && checkWorkspaces(value.map(({ team }) => team.id)), [value]);
  return (
    <Dialog label={t("Workspaces")}>
      {value ? <WorkspaceList of={value} /> : placeholder}
      <a class="button" href="/signin">
        <Icon of={Plus} size={16} /> {t("Sign in to another workspace")}
      </a>
    </Dialog>
  );
}

export function WorkspaceMenu() {
  return (
    <button type="button" class="workspace-menu" aria-haspopup="dialog" onClick={() => show(<Workspaces />)}>
      <span class="visually-hidden">{t("Switch workspace:")}</span>
      <bdi>{session.value?.team.name}</bdi>
      <Icon of={ChevronDown} size={16} />
      {hasUnreadElsewhere() && <span class="unread-elsewhere" role="img" aria-label={ELSEWHERE} title={ELSEWHERE} />}
    </button>
  );
}

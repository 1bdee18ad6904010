// The workspace's apps, and an app's Home tab.

import { House, LayoutGrid } from "lucide";
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Blocks } from "../blocks/Blocks";
import { type Json, object, string } from "../blocks/json";
import { Surface, SurfaceContext } from "../blocks/surface";
import { Avatar } from "../messages/Avatar";
import { PageHeader } from "../screens/PageHeader";
import { directChannel, PersonRow } from "../screens/people";
import { client } from "../state/connection";
import { api } from "../state/http";
import { conversationPath, navigate, type Route } from "../state/router";
import { displayName, listPeople } from "../state/users";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { Empty, useLoaded } from "../ui/states";
import { Paged } from "./Paged";

const homePath = (bot: string): string => `/client/apps/${bot}`;

/** The tabs of a conversation with an app. The app learns which one the user has opened. */
export function AppTabs({
  bot,
  channel,
  tab,
}: {
  bot: string;
  channel: string;
  tab: "home" | "messages";
}): JSX.Element {
  useEffect(() => {
    // A bot may have no app. The tab then shows what was published before.
    api("apps.home.dispatchOpenEvent", { id: channel, type: tab, start_thread: false }).catch(() => {});
  }, [channel, tab]);
  return (
    <div class="tabs app-tabs">
      <button type="button" aria-pressed={tab === "home"} onClick={() => navigate(homePath(bot))}>
        {t("Home")}
      </button>
      <button type="button" aria-pressed={tab === "messages"} onClick={() => navigate(conversationPath(channel))}>
        {t("Messages")}
      </button>
    </div>
  );
}

function HomeView({ view }: { view: Json }): JSX.Element {
  const surface = useMemo(() => new Surface({ type: "view", view_id: string(view.id) }), [view.id]);
  return (
    <SurfaceContext.Provider value={surface}>
      <Blocks blocks={view.blocks} />
    </SurfaceContext.Provider>
  );
}

async function loadHome(bot: string): Promise<{ channel: string; view?: Json }> {
  const channel = await directChannel([bot]);
  const { home_view } = await api<{ home_view?: Json }>("conversations.info", { channel, return_app_home: true });
  return { channel, view: home_view };
}

function AppHome({ bot }: { bot: string }): JSX.Element {
  const [published, setPublished] = useState<Json>();
  useEffect(
    () =>
      client().on("event", (_, { itemKept }) => {
        const view = itemKept?.item?.view;
        const body = object(view?.bot === bot && JSON.parse(view.body));
        if (body.type === "home") setPublished({ ...body, id: itemKept?.id });
      }),
    [],
  );
  const { value, placeholder } = useLoaded(() => loadHome(bot), []);
  const view = published ?? value?.view;
  const empty = (
    <Empty icon={House} title={t("Nothing here yet")}>
      <p>{t("This app has not published a Home tab for you. You can write to it under Messages.")}</p>
    </Empty>
  );
  return (
    <div class="pane">
      <PageHeader>
        <h1 class="toolbar">
          <Avatar id={bot} size={22} /> <bdi>{displayName(bot)}</bdi>
        </h1>
      </PageHeader>
      {value && <AppTabs bot={bot} channel={value.channel} tab="home" />}
      <div class="page app-home">{view ? <HomeView view={view} /> : value ? empty : placeholder}</div>
    </div>
  );
}

function AppRow({ id }: { id: string }): JSX.Element {
  return (
    <PersonRow id={id}>
      <Button
        look="small"
        aria-label={t("Open {name}", { name: displayName(id) })}
        onClick={() => navigate(homePath(id))}
      >
        {t("Open app")}
      </Button>
    </PersonRow>
  );
}

export function AppsPage({ section: bot }: Route): JSX.Element {
  if (bot) return <AppHome key={bot} bot={bot} />;
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Apps")}</h1>
      </PageHeader>
      <div class="page">
        <Paged
          load={() => listPeople({ apps: true })}
          row={(id) => <AppRow key={id} id={id} />}
          empty={
            <Empty icon={LayoutGrid} title={t("No apps are installed")}>
              <p>{t("An administrator can add apps to the workspace.")}</p>
            </Empty>
          }
        />
      </div>
    </div>
  );
}

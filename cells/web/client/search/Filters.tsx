// The menus that narrow a search. Each edits one filter of the query's text.

import type { JSX } from "preact";
import { type Json, object, string } from "../blocks/json";
import { Select } from "../blocks/Select";
import { conversation, conversations, isDirect } from "../state/conversations";
import { myId } from "../state/http";
import { activeUsers, displayName, user } from "../state/users";
import { t } from "../ui/i18n";
import { filterOf, withFilter, withHandles } from "./query";

const PERIODS_DAYS = [1, 7, 30, 365];
const CONTENTS = Object.entries({
  file: t("A file"),
  link: t("A link"),
  reaction: t("A reaction"),
  pin: t("A pin"),
}).map(([value, text]) => ({ value, text }));

/** `after:` excludes its own day. */
function period(days: number): Json {
  const now = new Date();
  const value = new Date(Date.UTC(now.getFullYear(), now.getMonth(), now.getDate() - days)).toJSON().slice(0, 10);
  return { value, text: days === 1 ? t("Today") : t("Last {count} days", { count: days }) };
}

export function Filters({ query: typed, search }: { query: string; search(query: string): void }): JSX.Element {
  const people = activeUsers();
  const names = people.flatMap(({ id, name, real_name = "" }): [string, string][] => [
    [real_name, name],
    [displayName(id), name],
  ]);
  const query = withHandles(typed, names);
  const menu = (
    filter: string,
    name: string,
    element: Json,
    value: unknown,
    write: (choice: unknown) => string,
  ): JSX.Element => (
    <Select
      isClearable
      element={{ ...element, placeholder: name }}
      name={name}
      value={value}
      onChange={(choice) => search(withFilter(query, filter, choice ? write(choice) : ""))}
    />
  );
  const fixed = (filter: string, name: string, options: Json[]): JSX.Element => {
    const value = filterOf(query, filter);
    const chosen = options.find((one) => one.value === value) ?? (value && { value, text: `${filter}:${value}` });
    return menu(filter, name, { type: "static_select", options }, chosen, (choice) => string(object(choice).value));
  };
  const [from, within] = ["from", "in"].map((filter) => filterOf(query, filter).replace(/^[@#]/, "").toLowerCase());
  const author = from === "me" ? myId() : people.find(({ name }) => name === from)?.id;
  const channel = conversations().find((one) => !isDirect(one) && one.info?.name === within)?.id;
  const channels = { type: "conversations_select", filter: { include: ["public", "private"] } };
  return (
    <fieldset class="block-actions search-filters" aria-label={t("Filters")}>
      {menu("from", t("Author"), { type: "users_select" }, author, (id) => `@${user(string(id))?.name}`)}
      {menu("in", t("Channel"), channels, channel, (id) => `#${conversation(string(id))?.info?.name}`)}
      {fixed("after", t("Date"), PERIODS_DAYS.map(period))}
      {fixed("has", t("Contains"), CONTENTS)}
    </fieldset>
  );
}

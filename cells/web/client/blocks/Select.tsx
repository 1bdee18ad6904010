// Block Kit's menus: static, external, and of people or conversations, each with one or several choices.

import { Check, ChevronDown } from "lucide";
import { useState } from "preact/hooks";
import { conversations, findChannels, isDirect, label } from "../state/conversations";
import { api } from "../state/http";
import { activeUsers, displayName } from "../state/users";
import { ranked, useChoices } from "../ui/choices";
import { SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closeOverlay, Layer, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { array, type Json, object, objects, string, words } from "./json";

const CHOICES_MAX = 100;
/** Slack's default for `min_query_length`. */
const QUERY_CHARS_MIN = 3;

const optionsIn = (source: Json) => [
  ...objects(source.options),
  ...objects(source.option_groups).flatMap((group) => objects(group.options)),
];

/** Returns what a menu selects: `option`, `user`, `channel` or `conversation`. */
export function selectedKind(element: Json): string {
  return string(element.type).match(/(user|channel|conversation)s_select$/)?.[1] ?? "option";
}

/** A choice is an option object, or the id of a person or conversation. */
const idOf = (choice: unknown) => string(choice) || string(object(choice).value);

function nameOf(kind: string, choice: unknown): string {
  if (kind === "option") return words(object(choice).text);
  if (kind === "user") return displayName(string(choice));
  const found = conversations().find(({ id }) => id === choice);
  return found ? label(found) : string(choice);
}

function localChoices(element: Json, query: string): unknown[] {
  const kind = selectedKind(element);
  if (kind === "option") return optionsIn(element);
  if (kind === "user") return activeUsers(query).map(({ id }) => id);
  findChannels(query);
  return conversations().flatMap((one) => (kind === "channel" && isDirect(one) ? [] : one.id));
}

interface SelectProps {
  element: Json;
  name: string;
  value: unknown;
  /** The arguments that identify an external menu to its app. */
  identity: Json;
  onChange(value: unknown): void;
}

function Options({ element, name, value, identity, onChange, anchor }: SelectProps & { anchor: Element }) {
  const [query, setQuery] = useState("");
  const [kind, type] = [selectedKind(element), string(element.type)];
  const isExternal = type.includes("external");
  const isTooShort = isExternal && query.length < Number(element.min_query_length ?? QUERY_CHARS_MIN);
  const suggested = useLoaded(
    async () =>
      isExternal && !isTooShort ? optionsIn(await api("blocks.suggestions", { ...identity, value: query })) : [],
    [query],
  );
  const chosen = type.startsWith("multi_") ? array(value) : undefined;
  const isChosen = (choice: unknown) => (chosen ?? [value]).some((other) => idOf(other) === idOf(choice));
  const found = isExternal
    ? [...(chosen ?? []), ...(suggested.value ?? []).filter((choice) => !chosen || !isChosen(choice))]
    : ranked(localChoices(element, query), query, (choice) => nameOf(kind, choice), CHOICES_MAX);
  const choices = found.map((choice) => ({
    key: idOf(choice),
    content: (
      <>
        <bdi class="grow">{nameOf(kind, choice)}</bdi>
        {isChosen(choice) && <Icon of={Check} size={16} />}
      </>
    ),
    pick() {
      closeOverlay();
      const others = chosen?.filter((other) => idOf(other) !== idOf(choice));
      if (others && !isChosen(choice) && others.length >= Number(element.max_selected_items)) return;
      onChange(others ? (isChosen(choice) ? others : [...others, choice]) : choice);
    },
  }));
  const { list, aria, onKey } = useChoices(name, choices, query);
  return (
    <Layer label={name} anchor={anchor} look="select-options">
      <SearchField label={t("Type to search")} onText={setQuery} onKeyDown={onKey} {...aria} />
      {list ||
        (suggested.value ? (
          <p class="note">{isTooShort ? t("Type to see options.") : t("Nothing matches.")}</p>
        ) : (
          suggested.placeholder
        ))}
    </Layer>
  );
}

export function Select(props: SelectProps) {
  const { element, name, value } = props;
  const chosen = Array.isArray(value) ? value : value ? [value] : [];
  const text = chosen.map((choice) => nameOf(selectedKind(element), choice)).join(", ");
  return (
    <button
      type="button"
      class="input select"
      aria-haspopup="dialog"
      aria-label={text ? `${name}: ${text}` : name}
      onClick={(event) => show(<Options {...props} anchor={event.currentTarget} />)}
    >
      <bdi class={text ? "grow" : "grow muted"}>{text || words(element.placeholder) || t("Select")}</bdi>
      <Icon of={ChevronDown} size={16} />
    </button>
  );
}

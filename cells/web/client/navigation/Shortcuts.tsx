// The list of keyboard shortcuts.

import type { JSX } from "preact";
import { enterAddsLine } from "../state/prefs";
import { t } from "../ui/i18n";
import { Dialog } from "../ui/overlay";
import { keyName } from "./keyNames";
import { PAGES } from "./pages";

type Shortcut = [keys: string, effect: string];

const groups = (): [string, Shortcut[]][] => [
  [
    t("Navigation"),
    [
      ["Mod K", t("Jump to a conversation, or search")],
      ["Mod F", t("Search in this conversation")],
      ["Alt ↑/↓", t("Previous or next conversation")],
      ["Alt Shift ↑/↓", t("Previous or next unread conversation")],
      ["F6", t("Next part of the screen")],
      ["Shift F6", t("Previous part of the screen")],
      ...PAGES.flatMap(({ key, label }): Shortcut[] => (key ? [[`Mod Shift ${key}`, label]] : [])),
      ["Mod /", t("Keyboard shortcuts")],
      ["Esc", t("Close a dialog, a menu or the thread")],
    ],
  ],
  [
    t("Sidebar"),
    [
      ["↑/↓", t("Previous or next entry")],
      ["Home/End", t("First or last entry")],
      ["A–Z", t("Next entry that starts with the letter")],
      ["←/→", t("Collapse or expand a section")],
      ["Tab", t("Reach the options of a conversation")],
    ],
  ],
  [
    t("Messages"),
    [
      ["↑/↓", t("Previous or next message")],
      ["Home/End", t("Oldest loaded or newest message")],
      ["←/→", t("Reach the actions of a message")],
      ["T", t("Reply in thread")],
      ["R", t("Add reaction")],
      ["E", t("Edit message")],
      ["A", t("Save for later")],
      ["M", t("Remind me")],
      ["U", t("Mark unread")],
      ["Esc", t("Mark the conversation as read")],
      ["Shift Esc", t("Mark all conversations as read")],
      ["Delete", t("Delete message")],
      [".", t("More actions")],
    ],
  ],
  [
    t("Writing"),
    [
      [enterAddsLine() ? "Mod Enter" : "Enter", t("Send")],
      [enterAddsLine() ? "Enter" : "Shift Enter", t("New line")],
      ["↑", t("Edit your last message")],
      ["Mod B", t("Bold")],
      ["Mod I", t("Italic")],
      ["Mod Shift X", t("Strikethrough")],
      ["Mod Shift C", t("Code")],
      ["Mod Alt Shift C", t("Code block")],
      ["Mod Shift U", t("Link")],
      ["Mod Shift 7", t("Numbered list")],
      ["Mod Shift 8", t("Bulleted list")],
      ["Mod Shift 9", t("Quote")],
      ["Tab", t("Indent a list item")],
      ["Mod Enter", t("Send from a code block")],
      ["Mod Z", t("Undo")],
    ],
  ],
];

export function Shortcuts(): JSX.Element {
  return (
    <Dialog label={t("Keyboard shortcuts")} look="shortcuts">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the list. */}
      <div class="shortcut-groups" tabIndex={0}>
        {groups().map(([name, shortcuts]) => (
          <section key={name}>
            <h3>{name}</h3>
            <dl>
              {shortcuts.map(([keys, effect]) => (
                <div key={keys}>
                  <dt>{effect}</dt>
                  <dd>
                    {keys.split(" ").map((key) => (
                      <kbd key={key}>{keyName(key)}</kbd>
                    ))}
                  </dd>
                </div>
              ))}
            </dl>
          </section>
        ))}
      </div>
    </Dialog>
  );
}

// Custom emoji.

import { CopyPlus, Pencil, Plus, Trash } from "lucide";
import { RequestError } from "../state/http";
import { displayName } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { Button, Field } from "../ui/controls";
import { dateAndTime, plural } from "../ui/format";
import { admin, useList } from "./commands";
import { ask, Named, Section } from "./parts";
import { type Actions, Table } from "./Table";

const IMAGE_KIB_MAX = 512;

interface Emoji {
  name: string;
  alias_for: string;
  creator: string;
  created: number;
}

const emojiName = (typed = "") => typed.trim().replaceAll(":", "").toLowerCase().replace(/\s+/g, "_");
const nameField = (name?: string) => (
  <Field label="Name" name="name" defaultValue={name} required autofocus autocomplete="off" />
);

async function base64(file: File): Promise<string> {
  if (file.size > IMAGE_KIB_MAX * 1024) {
    throw new RequestError("file_too_large", `The picture is larger than ${IMAGE_KIB_MAX} KiB. Choose a smaller one.`);
  }
  return btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(""));
}

function add(reload: () => void): void {
  const body = (
    <>
      {nameField()}
      <Field
        label="Picture"
        name="image"
        type="file"
        accept="image/png,image/jpeg,image/gif"
        required
        hint={`A PNG, JPEG or GIF of up to ${IMAGE_KIB_MAX} KiB. Square ones look best.`}
      />
    </>
  );
  ask({ title: "Add an emoji", body, submit: "Add" }, async ({ name }, form) => {
    await admin("emoji.add", { name: emojiName(name), image: await base64(new FormData(form).get("image") as File) });
    reload();
  });
}

function actionsFor({ name, alias_for }: Emoji, reload: () => void): Actions {
  const rename = () =>
    ask({ title: `Rename :${name}:`, body: nameField(name), submit: "Save" }, (values) =>
      admin("emoji.rename", { name, new_name: emojiName(values.name) }).then(reload),
    );
  const alias = () =>
    ask({ title: `Another name for :${name}:`, body: nameField(), submit: "Add" }, (values) =>
      admin("emoji.add", { name: emojiName(values.name), alias_for: name }).then(reload),
    );
  const body = "Messages and reactions that use it will show its name instead.";
  const remove = () =>
    ask({ title: `Remove :${name}:?`, body, submit: "Remove", look: "danger" }, () =>
      admin("emoji.remove", { name }).then(reload),
    );
  return [
    { label: "Rename", icon: Pencil, act: rename },
    !alias_for && { label: "Add an alias", icon: CopyPlus, act: alias },
    { label: "Remove", icon: Trash, isDanger: true, act: remove },
  ];
}

const COLUMNS = {
  Emoji: ({ name, alias_for }: Emoji) => (
    <Named
      name={`:${name}:`}
      detail={alias_for && `Alias of :${alias_for}:`}
      picture={
        <span class="admin-emoji">
          <EmojiGlyph name={name} />
        </span>
      }
    />
  ),
  "Added by": ({ creator }: Emoji) => <bdi>{displayName(creator)}</bdi>,
  Added: ({ created }: Emoji) => dateAndTime(created * 1e6),
};

export function EmojiPage() {
  const { value, placeholder, reload } = useList<Emoji>("emoji.list", "emoji");
  if (!value) return placeholder;
  return (
    <Section
      title={plural(value.rows.length, "custom emoji", "custom emoji")}
      hint="Everyone can use them in messages and reactions."
      actions={
        <Button look="primary" icon={Plus} onClick={() => add(reload)}>
          Add emoji
        </Button>
      }
    >
      <Table
        label="Emoji"
        {...value}
        columns={COLUMNS}
        name={({ name }) => name}
        words={({ name }) => name}
        actions={(emoji) => actionsFor(emoji, reload)}
        empty="There are no custom emoji yet."
      />
    </Section>
  );
}

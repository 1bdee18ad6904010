// Custom emoji.

import { CopyPlus, Pencil, Plus, Trash } from "lucide";
import { RequestError } from "../state/http";
import { displayName } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { Button, Field } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t, tn } from "../ui/i18n";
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
  <Field label={t("Name")} name="name" defaultValue={name} required autofocus autocomplete="off" />
);

async function base64(file: File): Promise<string> {
  if (file.size > IMAGE_KIB_MAX * 1024) {
    throw new RequestError(
      "file_too_large",
      t("The picture is larger than {limit} KiB. Choose a smaller one.", { limit: IMAGE_KIB_MAX }),
    );
  }
  return btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(""));
}

function add(reload: () => void): void {
  const body = (
    <>
      {nameField()}
      <Field
        label={t("Picture")}
        name="image"
        type="file"
        accept="image/png,image/jpeg,image/gif"
        required
        hint={t("A PNG, JPEG or GIF of up to {limit} KiB. Square ones look best.", { limit: IMAGE_KIB_MAX })}
      />
    </>
  );
  ask({ title: t("Add an emoji"), body, submit: t("Add") }, async ({ name }, form) => {
    await admin("emoji.add", { name: emojiName(name), image: await base64(new FormData(form).get("image") as File) });
    reload();
  });
}

function actionsFor({ name, alias_for }: Emoji, reload: () => void): Actions {
  const rename = () =>
    ask({ title: t("Rename :{name}:", { name }), body: nameField(name), submit: t("Save") }, (values) =>
      admin("emoji.rename", { name, new_name: emojiName(values.name) }).then(reload),
    );
  const alias = () =>
    ask({ title: t("Another name for :{name}:", { name }), body: nameField(), submit: t("Add") }, (values) =>
      admin("emoji.add", { name: emojiName(values.name), alias_for: name }).then(reload),
    );
  const body = t("Messages and reactions that use it will show its name instead.");
  const remove = () =>
    ask({ title: t("Remove :{name}:?", { name }), body, submit: t("Remove"), look: "danger" }, () =>
      admin("emoji.remove", { name }).then(reload),
    );
  return [
    { label: t("Rename"), icon: Pencil, act: rename },
    !alias_for && { label: t("Add an alias"), icon: CopyPlus, act: alias },
    { label: t("Remove"), icon: Trash, isDanger: true, act: remove },
  ];
}

const COLUMNS = {
  [t("Emoji")]: ({ name, alias_for }: Emoji) => (
    <Named
      name={`:${name}:`}
      detail={alias_for && t("Alias of :{aliasFor}:", { aliasFor: alias_for })}
      picture={
        <span class="admin-emoji">
          <EmojiGlyph name={name} />
        </span>
      }
    />
  ),
  [t("Added by")]: ({ creator }: Emoji) => <bdi>{displayName(creator)}</bdi>,
  [t("Added")]: ({ created }: Emoji) => dateAndTime(created * 1e6),
};

export function EmojiPage() {
  const { value, placeholder, reload } = useList<Emoji>("emoji.list", "emoji");
  if (!value) return placeholder;
  return (
    <Section
      title={tn("{count} custom emoji", "{count} custom emoji", value.rows.length)}
      hint={t("Everyone can use them in messages and reactions.")}
      actions={
        <Button look="primary" icon={Plus} onClick={() => add(reload)}>
          {t("Add emoji")}
        </Button>
      }
    >
      <Table
        label={t("Emoji")}
        {...value}
        columns={COLUMNS}
        name={({ name }) => name}
        words={({ name }) => name}
        actions={(emoji) => actionsFor(emoji, reload)}
        empty={t("There are no custom emoji yet.")}
      />
    </Section>
  );
}

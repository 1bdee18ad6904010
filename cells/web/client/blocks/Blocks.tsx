// Block Kit's layout blocks.

import { CircleAlert, CircleCheck, CircleDashed } from "lucide";
import { type ComponentChild, h } from "preact";
import { Link } from "../text/inline";
import { Markdown } from "../text/Markdown";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { BlockElement } from "./Element";
import { array, type Json, object, objects, string, words } from "./json";
import { RichText } from "./RichText";
import { RemoteImage, Text } from "./Text";

const TASK_STATES = new Map([
  ["pending", t("pending")],
  ["in_progress", t("in progress")],
  ["complete", t("complete")],
  ["error", t("error")],
]);

function Section({ block }: { block: Json }) {
  return (
    <div class="block-section">
      <div>
        <Text of={block.text} />
        {block.fields ? <div class="block-fields">{objects(block.fields).map((of) => h(Text, { of }))}</div> : null}
      </div>
      {block.accessory ? <BlockElement element={object(block.accessory)} block={block} /> : null}
    </div>
  );
}

function InputBlock({ block, error }: { block: Json; error: string }) {
  return (
    <div class="field">
      <strong>
        <Text of={block.label} /> {block.optional ? <span class="muted">{t("(optional)")}</span> : null}
      </strong>
      <BlockElement element={object(block.element)} block={block} />
      {block.hint ? <small>{words(block.hint)}</small> : null}
      {error && (
        <p class="field-error" role="alert">
          {error}
        </p>
      )}
    </div>
  );
}

function Task({ block }: { block: Json }) {
  const icon = block.status === "complete" ? CircleCheck : block.status === "error" ? CircleAlert : CircleDashed;
  return (
    <div class="block-task">
      <Icon of={icon} />
      <div>
        <strong>{words(block.title)}</strong> <small class="muted">{TASK_STATES.get(string(block.status))}</small>
        <RichText block={object(block.details)} />
        <RichText block={object(block.output)} />
      </div>
    </div>
  );
}

function Table({ block }: { block: Json }) {
  const cell = (of: Json) => h("td", null, of.type === "rich_text" ? <RichText block={of} /> : words(of));
  return (
    <div class="prose">
      <table>
        <tbody>{array(block.rows).map((row) => h("tr", null, objects(row).map(cell)))}</tbody>
      </table>
    </div>
  );
}

function contextPart(of: Json): ComponentChild {
  return of.type === "image" ? (
    <RemoteImage look="block-icon" url={of.image_url} alt={of.alt_text} />
  ) : (
    <Text of={of} />
  );
}

function Block({ block, error }: { block: Json; error: string }) {
  switch (block.type) {
    case "section":
      return <Section block={block} />;
    case "header":
      return (
        <h3>
          <Text of={block.text} />
        </h3>
      );
    case "divider":
      return <hr />;
    case "context":
      return <div class="block-context">{objects(block.elements).map(contextPart)}</div>;
    case "actions":
      return (
        <div class="block-actions">{objects(block.elements).map((element) => h(BlockElement, { element, block }))}</div>
      );
    case "image":
      return (
        <figure>
          <figcaption class="muted">{words(block.title)}</figcaption>
          <RemoteImage look="block-image" url={block.image_url} alt={block.alt_text} />
        </figure>
      );
    case "video":
      return <Link url={block.title_url ?? block.video_url}>{words(block.title)}</Link>;
    case "input":
      return <InputBlock block={block} error={error} />;
    case "rich_text":
      return <RichText block={block} />;
    case "markdown":
      return <Markdown text={string(block.text)} />;
    case "table":
      return <Table block={block} />;
    case "task_card":
      return <Task block={block} />;
    case "plan":
      return (
        <div class="blocks block-plan">
          <strong>{words(block.title)}</strong>
          {objects(block.tasks).map((task) => h(Task, { block: task }))}
        </div>
      );
    default:
      return <small class="muted">{t("This client cannot show this part of the message.")}</small>;
  }
}

/** Renders a list of blocks. `errors` has the messages for input blocks, by block id. */
export function Blocks({ blocks, errors = {} }: { blocks: unknown; errors?: Json }) {
  return (
    <div class="blocks">
      {objects(blocks).map((block, index) => (
        <Block key={string(block.block_id) || index} block={block} error={string(errors[string(block.block_id)])} />
      ))}
    </div>
  );
}

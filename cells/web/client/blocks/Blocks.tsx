// Block Kit's layout blocks.

import { CircleAlert, CircleCheck, CircleDashed } from "lucide";
import { type ComponentChild, type ComponentType, h, type JSX } from "preact";
import { useContext, useLayoutEffect } from "preact/hooks";
import { Link } from "../text/inline";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { onDemand } from "../ui/lazy";
import { CallBlock } from "./Call";
import { AuthProvider, Card, Carousel, Container, Layout, Video } from "./cards";
import { BlockElement } from "./Element";
import { type Json, object, objects, string, words } from "./json";
import { RichText } from "./RichText";
import { SurfaceContext } from "./surface";
import { BlockImage, Text } from "./Text";
import { Chart, Table } from "./tables";

const markdown = onDemand(() => import("../text/markdownScript"));

/** The text is plain until the script has loaded, or if it cannot load. */
function MarkdownBlock({ text }: { text: string }): JSX.Element {
  const { module } = markdown();
  if (module) return <module.Markdown text={text} />;
  return (
    <div class="prose">
      <p dir="auto">{text}</p>
    </div>
  );
}

const DEPTH_MAX = 4;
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
  const { required } = useContext(SurfaceContext);
  const [id, zone] = [string(block.block_id), string(object(block.element).timezone)];
  useLayoutEffect(() => {
    if (!block.optional) required.add(id);
    return () => void required.delete(id);
  }, [id, block.optional]);
  return (
    <div class="field">
      <strong>
        <Text of={block.label} /> {block.optional ? <span class="muted">{t("(optional)")}</span> : null}
      </strong>
      <BlockElement element={object(block.element)} block={block} />
      {zone && <small>{t("Time zone: {zone}", { zone })}</small>}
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
        <div class="block-context">
          {objects(block.sources).map(({ url, text }) => h(Link, { url, children: string(text) }))}
        </div>
      </div>
    </div>
  );
}

const contextPart = (of: Json): ComponentChild =>
  of.type === "image" ? <BlockImage look="block-icon" of={of} /> : <Text of={of} />;

/** The blocks that need nothing but their own JSON. */
const COMPONENTS = new Map<unknown, ComponentType<{ block: Json }>>([
  ["section", Section],
  ["task_card", Task],
  ["table", Table],
  ["data_table", Table],
  ["data_visualization", Chart],
  ["card", Card],
  ["carousel", Carousel],
  ["video", Video],
  ["call", CallBlock],
  ["auth_provider", AuthProvider],
]);

function Block({ block, errors, depth }: { block: Json; errors: Json; depth: number }) {
  const Simple = COMPONENTS.get(block.type);
  if (Simple) return <Simple block={block} />;
  const nested = (blocks: unknown): ComponentChild =>
    depth < DEPTH_MAX && <Blocks blocks={blocks} errors={errors} depth={depth + 1} />;
  switch (block.type) {
    case "container":
      return <Container block={block} nested={nested} />;
    case "layout":
      return <Layout block={block} nested={nested} />;
    case "alert":
      return (
        <div class="callout block-alert" data-level={string(block.level)}>
          <Text of={block.text} />
        </div>
      );
    case "file":
      return <p class="block-frame">{t("External file: {name}", { name: string(block.external_id) })}</p>;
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
    case "context_actions":
      return (
        <div class="block-actions">{objects(block.elements).map((element) => h(BlockElement, { element, block }))}</div>
      );
    case "image":
      return (
        <figure>
          <figcaption class="muted">{words(block.title)}</figcaption>
          <BlockImage look="block-image" of={block} />
        </figure>
      );
    case "input":
      return <InputBlock block={block} error={string(errors[string(block.block_id)])} />;
    case "rich_text":
      return <RichText block={block} />;
    case "markdown":
      return <MarkdownBlock text={string(block.text)} />;
    case "plan":
      if (objects(block.tasks).length === 0) return null;
      return (
        <div class="blocks block-frame">
          <strong>{words(block.title)}</strong>
          {objects(block.tasks).map((task) => h(Task, { block: task }))}
        </div>
      );
    default:
      return <small class="muted">{t("This client cannot show this part of the message.")}</small>;
  }
}

/** Renders a list of blocks. `errors` has the messages for input blocks, by block id. */
export function Blocks({ blocks, errors = {}, depth = 0 }: { blocks: unknown; errors?: Json; depth?: number }) {
  return (
    <div class="blocks">
      {objects(blocks).map((block, index) => (
        <Block key={string(block.block_id) || index} block={block} errors={errors} depth={depth} />
      ))}
    </div>
  );
}

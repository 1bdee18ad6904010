// An agent on Bolt for JavaScript, for cells/web/browser/agents.spec.ts. It serves either kind of view.
// An answer pauses twice until a line arrives on standard input, so that the test sees each state.

import { createInterface } from "node:readline";
import { App, Assistant } from "@slack/bolt";

const { SLACK_API_URL: slackApiUrl, SLACK_BOT_TOKEN: token, SLACK_APP_TOKEN: appToken } = process.env;
const app = new App({ token, appToken, socketMode: true, clientOptions: { slackApiUrl } });
const steps = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const prompts = [{ title: "Plan my week", message: "What is due this week?" }];
const choice = (text) => ({ text: { type: "plain_text", text }, value: text });
const buttons = { action_id: "rate", positive_button: choice("Good"), negative_button: choice("Bad") };
const task = (status, details) => ({ type: "task_update", id: "read", title: "Read the calendar", status, details });

async function answer(sayStream, channel) {
  await steps.next();
  const stream = sayStream({ task_display_mode: "plan", buffer_size: 1 });
  await stream.append({ chunks: [task("in_progress", "Three meetings")] });
  await stream.append({ markdown_text: `In <#${channel}>: one,` });
  await steps.next();
  for (const markdown_text of [" two,", " three."]) await stream.append({ markdown_text });
  const blocks = [{ type: "context_actions", elements: [{ type: "feedback_buttons", ...buttons }] }];
  await stream.stop({ chunks: [task("complete", ", no conflicts")], blocks });
}

// A failover may deliver an event again.
const seen = new Set();
app.use(async ({ body, next }) => {
  if (body.event_id && seen.has(body.event_id)) return;
  seen.add(body.event_id);
  await next();
});

app.action("rate", async ({ ack, body: { channel, user, message }, action, client }) => {
  await ack();
  const text = `Noted: ${action.value}`;
  await client.chat.postEphemeral({ channel: channel.id, user: user.id, thread_ts: message.ts, text });
});

if (process.argv[2] === "assistant_view") {
  const threadStarted = async ({ say, saveThreadContext, setSuggestedPrompts }) => {
    await say("Good morning.");
    await saveThreadContext();
    await setSuggestedPrompts({ title: "Try this", prompts });
  };
  const userMessage = async ({ setTitle, setStatus, sayStream, getThreadContext }) => {
    await setTitle("This week");
    await setStatus({ status: "is thinking…", loading_messages: ["Opening the calendar"] });
    await answer(sayStream, (await getThreadContext()).channel_id);
  };
  app.assistant(new Assistant({ threadStarted, userMessage }));
} else {
  const { agents, assistant } = app.client;
  app.event("app_home_opened", ({ event }) =>
    assistant.threads.setSuggestedPrompts({ channel_id: event.channel, prompts }),
  );
  app.message(async ({ message: { subtype, channel, ts, app_context }, sayStream }) => {
    if (subtype) return;
    await agents.sessions.setStatus({ channel_id: channel, thread_ts: ts, status: "processing", title: "This week" });
    await answer(sayStream, app_context.entities[0].value);
  });
  app.event("agent_session_stopped", ({ event: { channel, thread_ts } }) =>
    agents.sessions.setStatus({ channel_id: channel, thread_ts, status: "suspended" }),
  );
}
await app.start();

// Slack's JavaScript clients do a day's work: the Web API in two major versions, RTM, Socket Mode, Bolt, webhooks.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import bolt from '@slack/bolt';
import { RTMClient } from '@slack/rtm-api';
import { SocketModeClient } from '@slack/socket-mode';
import { ErrorCode, WebClient } from '@slack/web-api';
import { IncomingWebhook } from '@slack/webhook';
import { WebClient as WebClient7 } from 'web-api-7';
import { Node, TOP, quiet, retryConfig, step, until } from './node.mjs';

let node, ann, robo, web, general;

before(async () => {
  node = await new Node().start();
  ann = node.user('ann');
  robo = node.user('robo', '--bot');
  web = node.client(ann.token);
  const { channels } = await web.conversations.list();
  general = channels.find((channel) => channel.name === 'general').id;
  await web.conversations.join({ channel: general });
  await web.conversations.invite({ channel: general, users: robo.id });
});
after(() => node?.close());

async function newest() {
  const { messages } = await web.conversations.history({ channel: general, limit: 1 });
  return messages[0];
}

/** Makes an app whose bot is in `general`; answers what its program needs, and the bot. */
async function member(manifest) {
  const env = node.app(manifest);
  const { user_id: bot } = await node.client(env.SLACK_BOT_TOKEN).auth.test();
  await web.conversations.invite({ channel: general, users: bot });
  return { ...env, bot };
}

for (const [version, Client] of [['8', WebClient], ['7', WebClient7]]) {
  test(`@slack/web-api ${version}: lists, posts, threads, edits, reactions, pages, refusals`, async () => {
    const robot = node.client(robo.token, Client);
    const me = await robot.auth.test();
    assert.equal(me.user_id, robo.id);
    assert.ok(me.bot_id);
    const blocks = [{ type: 'section', block_id: 'b', text: { type: 'mrkdwn', text: '*one*' } }];
    const one = await robot.chat.postMessage({ channel: general, text: 'one', blocks });
    assert.deepEqual(one.message.blocks, blocks);
    await robot.chat.postMessage({ channel: general, text: 'two', thread_ts: one.ts });
    await robot.chat.update({ channel: general, ts: one.ts, text: 'one, mended' });
    await robot.reactions.add({ channel: general, timestamp: one.ts, name: 'tada' });
    const { messages } = await robot.conversations.replies({ channel: general, ts: one.ts });
    assert.deepEqual(messages.map((message) => message.text), ['one, mended', 'two']);
    assert.deepEqual(messages[0].reactions, [{ name: 'tada', users: [robo.id], count: 1 }]);
    const names = [];
    for await (const page of robot.paginate('conversations.list', { limit: 1 })) {
      names.push(...page.channels.map((channel) => channel.name));
    }
    assert.deepEqual(names.sort(), ['general', 'random']);
    const refused = await robot.chat.postMessage({ channel: 'C0000000000', text: 'x' }).catch((error) => error);
    assert.deepEqual([refused.code, refused.data.error], [ErrorCode.PlatformError, 'channel_not_found']);
  });
}

/** A client of RTM that is ready, what it hears, and what it was answered when it was let in. */
async function listener(options) {
  const rtm = new RTMClient(robo.token, { slackApiUrl: node.api, ...quiet, ...options });
  const heard = [];
  rtm.on('message', (event) => heard.push(event));
  const ready = new Promise((ready) => rtm.once('ready', ready));
  const answer = await step('RTM being let in', rtm.start());
  assert.equal(answer.self.id, robo.id);
  await step('RTM connecting', ready);
  return { rtm, heard, answer };
}

test('@slack/rtm-api: hears, says, and comes back after the server was killed', async () => {
  const { rtm, heard } = await listener();
  await web.chat.postMessage({ channel: general, text: 'hello?' });
  await until('the question', () => heard.find((event) => event.text === 'hello?' && event.user === ann.id));
  const back = new Promise((ready) => rtm.once('ready', ready));
  await node.restart();
  await step('RTM coming back', back);
  await web.chat.postMessage({ channel: general, text: 'again?' });
  await until('what was said after the restart', () => heard.find((event) => event.text === 'again?'));
  // Not `sendMessage`: this client (7.0.4) throws when it disconnects after it has waited for an answer.
  await step('RTM sending', rtm.addOutgoingEvent(false, 'message', { text: 'hello!', channel: general }));
  const { user } = await until('what the bot said', async () => {
    const message = await newest();
    return message.text === 'hello!' && message;
  });
  assert.equal(user, robo.id);
  await rtm.disconnect();
});

for (const [method, useRtmConnect] of [['rtm.connect', true], ['rtm.start', false]]) {
  test(`@slack/rtm-api by ${method}: what it hears and, after a kill, reads is all that is said, once`, async () => {
    const { rtm, heard, answer } = await listener({ useRtmConnect });
    assert.equal('users' in answer, !useRtmConnect);
    const said = [];
    const say = async () => {
      const message = { channel: general, text: 'on and on', client_msg_id: randomUUID() };
      said.push((await web.chat.postMessage(message)).ts);
    };
    const talk = () => Promise.all(Array.from({ length: 5 }, say));
    await talk();
    await until('the first words', () => heard.length > 0);
    let before, missed;
    rtm.once('connected', async () => {
      before = heard.map((event) => event.ts);
      const { messages } = await web.conversations.history({ channel: general, oldest: before.at(-1), limit: 999 });
      missed = messages.map((event) => event.ts).reverse();
    });
    await node.restart();
    await until('what was missed', async () => (await talk()) && missed);
    await talk();
    const expected = said.sort();
    await until('the last words', () => heard.at(-1).ts === expected.at(-1));
    const later = heard.slice(before.length).map((event) => event.ts);
    assert.deepEqual([...before, ...missed, ...later.filter((ts) => !missed.includes(ts))], expected);
    assert.equal(new Set(later).size, later.length, 'nothing is told twice');
    await rtm.disconnect();
  });
}

/** Makes an app; answers its client of Socket Mode. */
async function ears(name) {
  const { SLACK_APP_TOKEN: appToken } = await member({ display_information: { name } });
  return new SocketModeClient({ appToken, clientOptions: { slackApiUrl: node.api }, ...quiet });
}

test('@slack/socket-mode: what is not acknowledged comes again', async () => {
  const socket = await ears('ears');
  const told = [];
  socket.on('message', async ({ ack, body, retry_num: retries }) => {
    if (body.event.text !== 'once') return ack();
    told.push([body.event_id, retries]);
    if (retries > 0) await ack();
  });
  await step('Socket Mode connecting', socket.start());
  await web.chat.postMessage({ channel: general, text: 'once' });
  await until('the second time', () => told.length === 2);
  assert.deepEqual(told, [[told[0][0], 0], [told[0][0], 1]]);
  await socket.disconnect();
});

test('@slack/socket-mode: what was not acknowledged before a kill comes again until it is', async () => {
  const socket = await ears('other ears');
  let told = [];
  let acknowledges = false;
  socket.on('message', async ({ ack, body }) => {
    if (body.event.subtype) return ack(); // the notice that the bot has come
    told.push([body.event.text, body.event_id]);
    if (acknowledges) await ack();
  });
  await step('Socket Mode connecting', socket.start());
  await web.chat.postMessage({ channel: general, text: 'kept' });
  const first = await until('the event', () => told[0]);
  socket.once('connected', () => {
    told = [];
    acknowledges = true;
  });
  await node.restart();
  await until('the event after the restart', () => acknowledges && told[0]);
  // The next connection is told first what is not acknowledged.
  await socket.disconnect();
  await step('Socket Mode connecting again', socket.start());
  await web.chat.postMessage({ channel: general, text: 'new' });
  const next = await until('the next event', () => told[1]);
  assert.deepEqual([told[0], next[0]], [first, 'new']);
  await socket.disconnect();
});

/** An app that greets; whoever presses its button or takes its shortcut gets a form, the id of which is kept. */
function greeter({ SLACK_BOT_TOKEN: token, SLACK_APP_TOKEN: appToken }, forms) {
  const app = new bolt.App({ token, appToken, socketMode: true, clientOptions: { slackApiUrl: node.api }, ...quiet });
  app.event('app_mention', ({ event, say }) => say({ text: `yes, <@${event.user}>?`, thread_ts: event.ts }));
  app.command('/greet', async ({ command, ack, respond }) => {
    await ack();
    await respond({ response_type: 'in_channel', text: `hello ${command.text}` });
  });
  const asks = async ({ ack, body, client }) => {
    await ack();
    const title = { type: 'plain_text', text: 'More' };
    const view = { type: 'modal', callback_id: 'more', private_metadata: body.type, title, submit: title, blocks: [] };
    forms.push((await client.views.open({ trigger_id: body.trigger_id, view })).view.id);
  };
  app.action('more', asks);
  app.shortcut('more', asks);
  app.view('more', async ({ ack, client, body, view }) => {
    await ack();
    await client.chat.postMessage({ channel: general, text: `<@${body.user.id}> wants ${view.private_metadata}` });
  });
  return app;
}

test('@slack/bolt: an app answers mentions, commands, buttons, shortcuts and forms, also after a kill', async () => {
  const shortcuts = [{ name: 'More', callback_id: 'more', type: 'global', description: 'Asks for more' }];
  const features = { slash_commands: [{ command: '/greet' }], shortcuts };
  const env = await member({ display_information: { name: 'greeter' }, features });
  const forms = [];
  const app = greeter(env, forms);
  const answers = async () => {
    const { ts } = await web.chat.postMessage({ channel: general, text: `<@${env.bot}>` });
    await until('the answer in the thread', async () => {
      const { messages } = await web.conversations.replies({ channel: general, ts });
      return messages[1]?.text === `yes, <@${ann.id}>?`;
    });
    await web.apiCall('chat.command', { channel: general, command: '/greet', text: 'world' });
    await until('the greeting', async () => (await newest()).text === 'hello world');
  };
  const submits = async (what) => {
    await web.apiCall('views.submit', { view_id: await until('the form', () => forms.pop()) });
    await until('what the form led to', async () => (await newest()).text === `<@${ann.id}> wants ${what}`);
  };
  await step('Bolt starting', app.start());
  await answers();
  const button = { type: 'button', action_id: 'more', text: { type: 'plain_text', text: 'More' } };
  const blocks = [{ type: 'actions', block_id: 'b', elements: [button] }];
  const asked = await app.client.chat.postMessage({ channel: general, text: 'more?', blocks });
  await web.apiCall('blocks.actions', {
    actions: [{ type: 'button', action_id: 'more', block_id: 'b' }],
    container: { type: 'message', channel_id: general, message_ts: asked.ts },
  });
  await until('the form', () => forms.length > 0);
  await node.restart();
  await answers();
  await submits('block_actions');
  const { app_actions: [{ actions: [{ action_id }] }] } = await web.apiCall('client.appCommands');
  await web.apiCall('apps.actions.v2.execute', { action_id });
  await submits('shortcut');
  await app.stop();
});

test('@slack/bolt: an app begins with the lines in docs/building-apps/apps.md', async () => {
  const [, lines] = readFileSync(join(TOP, 'docs/building-apps/apps.md'), 'utf8').match(/^```js\n(.*?)^```$/ms);
  const { bot, ...env } = await member({ display_information: { name: 'printed' } });
  const app = new Function('App', 'process', `${lines} return app;`)(bolt.App, { env });
  app.event('app_mention', ({ say }) => say('as printed'));
  await step('Bolt starting', app.start());
  await web.chat.postMessage({ channel: general, text: `<@${bot}>` });
  await until('the answer', async () => (await newest()).text === 'as printed');
  await app.stop();
});

function webhook() {
  return node.admin('webhook', 'create', '--workspace', 'demo', '--channel', 'general', '--user', robo.id);
}

test('@slack/webhook: posts without a token', async () => {
  const url = webhook();
  const blocks = [{ type: 'divider', block_id: 'b' }];
  assert.equal((await new IncomingWebhook(url).send({ text: 'disk full', blocks })).text, 'ok');
  const message = await newest();
  assert.deepEqual([message.text, message.blocks, message.user], ['disk full', blocks, robo.id]);
  const stranger = new IncomingWebhook(`${url.slice(0, -4)}0000`);
  const refused = await stranger.send({ text: 'x' }).catch((error) => error);
  assert.deepEqual([refused.statusCode, refused.body], [403, 'invalid_token']);
});

test('@slack/webhook: what is answered `ok` while the server is killed is there', async () => {
  const hook = new IncomingWebhook(webhook(), { retryConfig });
  const texts = Array.from({ length: 60 }, (_, n) => `disk ${n} is full`);
  const send = (text) => hook.send(text);
  const posts = texts.slice(0, 50).map(send);
  await Promise.any(posts);
  const restarted = node.restart();
  // These find no server, and are sent again.
  posts.push(...texts.slice(50).map(send));
  await restarted;
  const answers = await step('all being answered', Promise.all(posts));
  assert.ok(answers.every((answer) => answer.text === 'ok'));
  // One whose answer was lost is there twice: a webhook takes no key.
  const { messages } = await web.conversations.history({ channel: general, limit: 2 * texts.length });
  const found = new Set(messages.map((message) => message.text));
  assert.deepEqual(texts.filter((text) => !found.has(text)), []);
});

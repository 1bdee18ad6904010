// Slack's JavaScript clients in a workspace of some size, while the server is killed, and an app with an address.

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, before, test } from 'node:test';
import bolt from '@slack/bolt';
import { WebClient } from '@slack/web-api';
import { WebClient as WebClient7 } from 'web-api-7';
import { Node, quiet, step, until } from './node.mjs';

// More than Slack has on a page.
const CROWD = 1100;
// More than a client sends at once.
const POSTS = 200;
let node, ann;

before(async () => {
  node = await new Node('--set', 'outbound.private=true').start();
  ann = node.user('ann');
});
after(() => node?.close());

/** The names in all pages of a list. The server is killed after the first page. */
async function listed(Client, method, rows) {
  const names = [];
  for await (const page of node.client(ann.token, Client).paginate(method, { limit: 200 })) {
    if (names.length === 0) await node.restart();
    names.push(...page[rows].map((row) => row.name));
  }
  return names.sort();
}

test('paginate() turns all pages of 1,100 channels, also when the server was killed between them', async () => {
  const rooms = Array.from({ length: CROWD }, (_, n) => `room-${n}`);
  await Promise.all(rooms.map((name) => node.client(ann.token).conversations.create({ name })));
  const expected = [...rooms, 'general', 'random'].sort();
  for (const Client of [WebClient, WebClient7]) {
    assert.deepEqual(await listed(Client, 'conversations.list', 'channels'), expected);
  }
});

test('paginate() turns all pages of 1,100 users, also when the server was killed between them', async () => {
  const people = Array.from({ length: CROWD }, (_, n) => `guest-${n}`);
  // On Cassandra, creating them all can take longer than one step may.
  for (let n = 0; n < CROWD; n += 100) await step('people coming', node.crowd(people.slice(n, n + 100)));
  const expected = [...people, 'admin', 'ann'].sort();
  for (const Client of [WebClient, WebClient7]) {
    assert.deepEqual(await listed(Client, 'users.list', 'members'), expected);
  }
});

for (const [version, Client] of [['8', WebClient], ['7', WebClient7]]) {
  test(`@slack/web-api ${version}: posts that are under way when the server is killed are there once`, async () => {
    const web = node.client(ann.token, Client);
    const { channel } = await web.conversations.create({ name: `tea-${version}` });
    let answered = 0;
    const post = async (_, n) => {
      const client_msg_id = randomUUID();
      const { ts } = await web.chat.postMessage({ channel: channel.id, text: `m${n}`, client_msg_id });
      answered += 1;
      return `${ts} ${client_msg_id}`;
    };
    const posts = Array.from({ length: POSTS }, post);
    await Promise.any(posts);
    await node.kill();
    assert.ok(answered < POSTS, 'posts are under way');
    await node.start();
    const expected = (await Promise.all(posts)).sort();
    const found = [];
    for await (const page of web.paginate('conversations.history', { channel: channel.id, limit: 25 })) {
      const messages = page.messages.filter((message) => message.client_msg_id);
      found.push(...messages.map((message) => `${message.ts} ${message.client_msg_id}`));
    }
    assert.deepEqual(found.reverse(), expected);
  });

  test(`@slack/web-api ${version}: a file goes up and comes down as it was`, async () => {
    const web = node.client(ann.token, Client);
    const { channel } = await web.conversations.create({ name: `files-${version}` });
    const whole = randomBytes(300_000);
    await web.filesUploadV2({ channel_id: channel.id, file: whole, filename: 'tea.bin', initial_comment: 'this one' });
    const { messages } = await web.conversations.history({ channel: channel.id, limit: 1 });
    assert.equal(messages[0].text, 'this one');
    const headers = { Authorization: `Bearer ${ann.token}` };
    const answer = await fetch(messages[0].files[0].url_private, { headers });
    assert.ok(whole.equals(Buffer.from(await answer.arrayBuffer())));
  });
}

test('@slack/bolt with an address: hears, answers, and is told what it missed', async () => {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/slack/events`;
  const env = node.app({
    display_information: { name: 'poster' },
    features: { slash_commands: [{ command: '/deploy', url }] },
    settings: { event_subscriptions: { request_url: url }, interactivity: { request_url: url } },
  });
  const app = new bolt.App({
    token: env.SLACK_BOT_TOKEN,
    signingSecret: env.SLACK_SIGNING_SECRET,
    clientOptions: { slackApiUrl: node.api },
    ...quiet,
  });
  app.event('app_mention', ({ event, say }) => say({ text: 'yes?', thread_ts: event.ts }));
  app.command('/deploy', async ({ ack, respond }) => {
    await ack();
    await respond({ response_type: 'in_channel', text: 'it is live' });
  });
  app.action('undo', async ({ ack, respond }) => {
    await ack();
    await respond({ replace_original: true, text: 'undone' });
  });
  const web = node.client(ann.token);
  const { user_id: bot } = await app.client.auth.test();
  const { channel: { id: channel } } = await web.conversations.create({ name: 'posted' });
  await web.conversations.invite({ channel, users: bot });
  const newest = async () => (await web.conversations.history({ channel, limit: 1 })).messages[0].text;
  const mention = async () => {
    const { ts } = await web.chat.postMessage({ channel, text: `<@${bot}>` });
    return async () => (await web.conversations.replies({ channel, ts })).messages[1]?.text === 'yes?';
  };
  await app.start(port);
  await until('the answer to a mention', await mention());
  await web.apiCall('chat.command', { channel, command: '/deploy' });
  await until('the answer to a command', async () => (await newest()) === 'it is live');
  const button = { type: 'button', action_id: 'undo', text: { type: 'plain_text', text: 'Undo' } };
  const blocks = [{ type: 'actions', block_id: 'b', elements: [button] }];
  const { ts } = await app.client.chat.postMessage({ channel, text: 'done', blocks });
  await web.apiCall('blocks.actions', {
    actions: [{ type: 'button', action_id: 'undo', block_id: 'b' }],
    container: { type: 'message', channel_id: channel, message_ts: ts },
  });
  await until('the message in place of the button', async () => (await newest()) === 'undone');
  await app.stop();
  const missed = await mention();
  await node.restart();
  await app.start(port);
  await until('the answer to what was missed', missed);
  await app.stop();
});

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await new Promise((closed) => server.close(closed));
  return port;
}

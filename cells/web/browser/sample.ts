// A sample workspace with one of each kind of content, for accessibility checks and screenshots.

import { startApp } from "../testing/app";
import type { Server } from "../testing/server";

const plain = (text: string) => ({ type: "plain_text", text });
const mrkdwn = (text: string) => ({ type: "mrkdwn", text });

const RELEASE = [
  { type: "section", text: mrkdwn("*Release 2.4 is on staging* :white_check_mark:\nAll checks have passed.") },
  {
    type: "actions",
    elements: [
      { type: "button", text: plain("Ship to production"), style: "primary" },
      { type: "button", text: plain("Roll back") },
      {
        type: "static_select",
        placeholder: plain("Choose a region"),
        options: [{ text: plain("North"), value: "north" }],
      },
    ],
  },
];
const INCIDENT = {
  color: "warning",
  title: "Checkout is slower than usual",
  text: "Responses have been slow for five minutes.",
  fields: ["Service", "Region"].map((title, index) => ({ title, value: ["checkout", "north"][index], short: true })),
  footer: "Monitoring",
};

export async function createSample(server: Server) {
  const [ada, bob, chen, dalia] = await Promise.all([
    server.person("ada", "Ada"),
    server.person("bob", "Bob"),
    server.person("chen", "Chen"),
    server.person("dalia", "Dalia"),
  ]);
  const app = await startApp(server, "deploy");
  app.close();
  const channel = await server.channel("launch", ada, bob, chen, dalia, app);
  const [design, support] = [
    await server.channel("design", bob, ada, dalia, app),
    await server.channel("support", chen, ada),
  ];
  for (const name of ["general", "random"]) await server.admin("channel", "join", "--channel", name, "--user", "ada");
  await server.channel("book-club", dalia);
  await server.api(ada, "conversations.create", { name: "hiring", is_private: true });
  await server.api(ada, "conversations.setTopic", { channel, topic: "Version 2.4 ships on Thursday :rocket:" });
  await server.api(bob, "users.profile.set", { profile: { title: "Backend engineer" } });

  await server.post(
    dalia,
    channel,
    `Good morning! The new onboarding screens are in <#${design}>. Comments are welcome until noon.`,
  );
  const thread = await server.post(
    bob,
    channel,
    "I found the slow start-up. We read *every* setting twice:\n" +
      "```js\nconst settings = await cache.get(team, load);\n```",
  );
  for (const [person, name] of [
    [ada, "tada"],
    [chen, "tada"],
    [dalia, "tada"],
    [chen, "eyes"],
  ] as const) {
    await server.api(person, "reactions.add", { channel, timestamp: thread, name });
  }
  await server.post(chen, channel, "Nice catch. Does the cache expire when an admin changes a setting?", {
    thread_ts: thread,
  });
  await server.post(bob, channel, "Yes, every write clears it. There is a test in `settings.test.ts`.", {
    thread_ts: thread,
  });
  await server.post(ada, channel, "Then let's get it into this release :+1:", { thread_ts: thread });
  await server.post(app, channel, "Release 2.4 is on staging", { blocks: RELEASE });
  await server.post(chen, channel, `<@${ada.id}> the release notes are ready. Could you read them before we ship?`);
  const ts = await server.post(ada, channel, "Reading them now. Thank you, everyone :heart:");
  await server.api(ada, "conversations.mark", { channel, ts });

  await server.post(app, design, "", { attachments: [INCIDENT] });
  await server.post(dalia, design, "مرحبا بالجميع! التصميم الجديد جاهز للمراجعة.");
  await server.post(
    bob,
    design,
    "&gt; Simple things should be simple.\nAgreed, so I _removed_ the ~second~ step. See http://127.0.0.1/notes.",
  );
  for (const text of ["A customer asks about exports.", `<@${ada.id}> do you know?`])
    await server.post(chen, support, text);
  for (const person of [bob, chen, dalia]) {
    const direct = (await server.api(person, "conversations.open", { users: ada.id })).channel.id;
    if (person === dalia) await server.post(dalia, direct, "Do you have a minute?");
  }
  return { ada, bob, channel, design, thread: thread.replace(".", "") };
}

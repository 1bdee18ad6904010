// A Slack app on Socket Mode, whose interactions the test answers.

import { on } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { WebSocket } from "ws";
import type { Server, Untyped } from "./server";

/** Creates the app, with the slash command `/NAME`. */
export async function installApp(server: Server, name: string, events: string[] = []) {
  const manifest = join(server.directory, `${name}.json`);
  const features = {
    bot_user: { display_name: name },
    slash_commands: [{ command: `/${name}`, description: "Start a deployment" }],
  };
  const subscriptions = events.length > 0 && { event_subscriptions: { bot_events: events } };
  const settings = { socket_mode_enabled: true, interactivity: { is_enabled: true }, ...subscriptions };
  writeFileSync(manifest, JSON.stringify({ display_information: { name }, features, settings }));
  const lines = (await server.admin("app", "create", "--manifest", manifest)).split("\n");
  const environment = Object.fromEntries(lines.map((line) => line.split("=")));
  const token: string = environment.SLACK_BOT_TOKEN;
  const id: string = (await server.api({ token }, "auth.test")).user_id;
  return { id, token, appToken: String(environment.SLACK_APP_TOKEN) };
}

export async function startApp(server: Server, name: string, events: string[] = []) {
  const { id, token, appToken } = await installApp(server, name, events);
  const socket = new WebSocket((await server.api({ token: appToken }, "apps.connections.open")).url);
  const envelopes = on(socket, "message");
  await envelopes.next();

  /** Returns the payload of the next interaction or listed event, after acknowledging it with the answer. */
  async function next(answer?: object): Promise<Untyped> {
    for (;;) {
      const { type, envelope_id, payload } = JSON.parse(String((await envelopes.next()).value?.[0]));
      const isInteraction = type !== "events_api";
      socket.send(JSON.stringify({ envelope_id, payload: isInteraction ? answer : undefined }));
      if (isInteraction || events.includes(payload.event.type)) return payload;
    }
  }
  return { id, name, token, next, close: () => socket.terminate() };
}

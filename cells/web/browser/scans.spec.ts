// Files that wait for the virus scanner, with a stand-in for ClamAV whose replies the test releases.

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Server } from "../testing/server";
import { expect, message, picture, say, team, test } from "./fixtures";

test("a file is a placeholder until its scan has a result", async ({ visit }) => {
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const scanner = createServer((socket) => {
    let stream = "";
    socket.on("error", () => {});
    socket.on("data", async (data) => {
      stream += data.toString("latin1");
      if (!stream.endsWith("\0\0\0\0")) return;
      await released;
      socket.end(stream.includes("malware") ? "stream: Test FOUND\0" : "stream: OK\0");
    });
  });
  await once(scanner.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(scanner.address() as AddressInfo).port}`;
  const server = await Server.start(["serve", "--set", `files.scanner=${address}`]);
  try {
    const { ada, bob, path } = await team(server);
    const [a, b] = await Promise.all([visit(path, { as: ada, on: server }), visit(path, { as: bob, on: server })]);
    const infected = { name: "invoice.txt", mimeType: "text/plain", buffer: Buffer.from("malware") };
    await a.locator("input[type=file]").setInputFiles([await picture(a, "chart.png"), infected]);
    await say(a, "two files");
    await expect(message(b, "two files").getByText("Scanning for viruses…")).toHaveCount(2);
    await a.reload();
    await expect(message(a, "two files").getByText("Scanning for viruses…")).toHaveCount(2);
    await expect(message(b, "two files").locator(".files a, .files img")).toHaveCount(0);
    const directory = process.env.WAGGLE_SCREENSHOTS;
    if (directory) await b.screenshot({ path: `${directory}/scan-pending.png` });

    release();
    for (const page of [a, b]) {
      await expect(message(page, "two files").getByRole("img", { name: "chart.png" })).toHaveJSProperty(
        "naturalWidth",
        480,
      );
      await expect(message(page, "two files")).toContainText("Quarantined: the virus scanner found malware");
      await expect(message(page, "two files")).not.toContainText("edited");
    }
    if (directory) await b.screenshot({ path: `${directory}/scan-result.png` });
    const { files } = await server.api(ada, "files.list");
    const { url_private: url } = files.find((file: { name: string }) => file.name === infected.name);
    const status = (path: string) => fetch(path).then((response) => response.status);
    expect(await b.evaluate(status, url.replace(/.*files-pri/, "/web/files"))).toBe(403);
  } finally {
    await server.stop();
    scanner.close();
  }
});

// A TCP relay on loopback, which stands for one client's network.

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export class Link {
  /** While `deaf`, requests reach the server and its responses are lost. While `late`, they wait. */
  private state: "up" | "deaf" | "late" | "frozen" | "down" = "up";
  private readonly sockets = new Set<Socket>();
  private readonly upstreams = new Set<Socket>();
  private readonly server = createServer((client) => this.relay(client));

  private constructor(private readonly ports: number[]) {}

  /** Relays each connection to the next of these servers, and all further ones to the last. */
  static async to(...urls: string[]): Promise<Link> {
    const link = new Link(urls.map((url) => Number(new URL(url).port)));
    await once(link.server.listen(0, "127.0.0.1"), "listening");
    return link;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** Adds a server whose settings had to name this link before it started. */
  add(url: string): void {
    this.ports.push(Number(new URL(url).port));
  }

  loseResponses(): void {
    this.state = "deaf";
  }

  holdResponses(): void {
    this.state = "late";
    for (const upstream of this.upstreams) upstream.pause();
  }

  /** Delivers the responses that were held, on the same connections. */
  releaseResponses(): void {
    this.state = "up";
    for (const upstream of this.upstreams) upstream.resume();
  }

  /** Keeps all connections open and silent, even if the server ends. */
  freeze(): void {
    this.state = "frozen";
  }

  cut(): void {
    this.state = "down";
    for (const socket of this.sockets) socket.destroy();
  }

  /** Accepts new connections. Those that have lost data are ended. */
  restore(): void {
    this.cut();
    this.state = "up";
  }

  close(): void {
    this.cut();
    this.server.close();
  }

  private relay(client: Socket): void {
    if (this.state === "down") {
      client.destroy();
      return;
    }
    const upstream = connect(Number(this.ports.length > 1 ? this.ports.shift() : this.ports[0]), "127.0.0.1");
    for (const socket of [client, upstream]) {
      this.sockets.add(socket.setNoDelay());
      socket.on("error", () => socket.destroy());
      socket.on("close", () => {
        this.sockets.delete(socket);
        this.upstreams.delete(socket);
        if (this.state !== "frozen") client.end();
        upstream.end();
      });
    }
    client.pipe(upstream);
    upstream.on("data", (data) => this.state === "up" && client.write(data));
    this.upstreams.add(upstream);
    if (this.state === "late") upstream.pause();
  }
}

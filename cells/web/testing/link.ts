// A TCP relay on loopback, which stands for one client's network.

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export class Link {
  /** While `deaf`, requests reach the server and its responses are lost. */
  private state: "up" | "deaf" | "down" = "up";
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer((client) => this.relay(client));

  private constructor(private readonly port: number) {}

  static async to(url: string): Promise<Link> {
    const link = new Link(Number(new URL(url).port));
    await once(link.server.listen(0, "127.0.0.1"), "listening");
    return link;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  loseResponses(): void {
    this.state = "deaf";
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
    const upstream = connect(this.port, "127.0.0.1");
    for (const socket of [client, upstream]) {
      this.sockets.add(socket.setNoDelay());
      socket.on("error", () => socket.destroy());
      socket.on("close", () => {
        this.sockets.delete(socket);
        client.end();
        upstream.end();
      });
    }
    client.pipe(upstream);
    upstream.on("data", (data) => this.state === "up" && client.write(data));
  }
}

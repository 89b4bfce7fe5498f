/**
 * The fallback network for hosts without network namespaces. Each node connects to its peers through TCP relays in the
 * test process, which can hold or delay the traffic of one direction. A cut link is not closed, so neither end is
 * notified, as with an unplugged cable.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Direction, LinkFault, Links, Slowdown } from "./links.ts";

const LOOPBACK = "127.0.0.1";
/** Above this buffer size a relay stops reading, so the data stays in the sender's kernel, as on a real network. */
const HIGH_WATER_BYTES = 256 * 1024;

/** One direction of one connection. */
interface Flow {
  readonly direction: Direction;
  readonly from: Socket;
  readonly into: Socket;
}

/** The relay through which node `from` reaches the peer that listens on `targetPort`. */
interface Relay {
  readonly from: number;
  readonly targetPort: number;
  readonly port: number;
  readonly server: Server;
}

interface PeerPort {
  readonly id: number;
  readonly port: number;
}

/** A loopback network with fault injection through TCP relays. It needs no privileges. */
export class RelayNetwork implements Links {
  readonly kind = "relays";
  readonly unsupported: readonly string[];
  readonly #relays = new Map<string, Relay>();
  readonly #cut = new Set<string>();
  readonly #delayMs = new Map<number, number>();
  readonly #flows = new Set<Flow>();

  private constructor(reason: string) {
    this.unsupported = [
      `separate addresses, packet loss and bandwidth limits (TCP relays are used instead): ${reason}`,
    ];
  }

  /** Creates a relay for each ordered pair of `peers`. `reason` explains why namespaces are not used. */
  static async create(peers: readonly PeerPort[], reason: string): Promise<RelayNetwork> {
    const network = new RelayNetwork(reason);
    const pairs = peers.flatMap((from) =>
      peers.filter((to) => to.id !== from.id).map((to) => ({ from, to })),
    );
    for (const { from, to } of pairs) await network.#listen({ from: from.id, to: to.id }, to.port);
    return network;
  }

  hostOf(): string {
    return LOOPBACK;
  }

  /** Returns a prefix that makes a Node program dial the relays of node `id` instead of its peers' ports. */
  enter(id: number): readonly string[] {
    const preload = new URL("./redirect-ports.mjs", import.meta.url);
    for (const { from, targetPort, port } of this.#relays.values()) {
      if (from === id) preload.searchParams.set(String(targetPort), String(port));
    }
    return ["sh", "-c", 'export NODE_OPTIONS="$NODE_OPTIONS --import $0"; exec "$@"', preload.href];
  }

  peerAddress(direction: Direction): string {
    const relay = this.#relays.get(keyOf(direction));
    if (relay === undefined) throw new Error(`no relay from ${direction.from} to ${direction.to}`);
    return `${LOOPBACK}:${relay.port}`;
  }

  async setLink(direction: Direction, fault: LinkFault): Promise<void> {
    const key = keyOf(direction);
    if (fault.cut === true) this.#cut.add(key);
    else this.#cut.delete(key);
    for (const flow of this.#flows) {
      if (keyOf(flow.direction) === key) this.#applyBackpressure(flow);
    }
    await Promise.resolve();
  }

  async setSlowdown(id: number, slowdown: Slowdown | undefined): Promise<void> {
    if (slowdown === undefined) this.#delayMs.delete(id);
    else this.#delayMs.set(id, slowdown.delayMs);
    await Promise.resolve();
  }

  async heal(): Promise<void> {
    this.#cut.clear();
    this.#delayMs.clear();
    for (const flow of this.#flows) this.#applyBackpressure(flow);
    await Promise.resolve();
  }

  async close(): Promise<void> {
    for (const { from, into } of this.#flows) {
      from.destroy();
      into.destroy();
    }
    const servers = [...this.#relays.values()].map(({ server }) => server);
    await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  }

  async #listen(direction: Direction, targetPort: number): Promise<void> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (near) => {
      // Connect to the peer immediately. If it is down, the connection closes.
      const far = connect({ host: LOOPBACK, port: targetPort, allowHalfOpen: true });
      this.#pipe({ direction, from: near, into: far });
      this.#pipe({
        direction: { from: direction.to, to: direction.from },
        from: far,
        into: near,
      });
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      // An ephemeral port cannot be one of the ports that were chosen for the nodes, which do not listen yet.
      server.listen(0, LOOPBACK, resolve);
    });
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("a relay has no TCP port");
    this.#relays.set(keyOf(direction), {
      from: direction.from,
      targetPort,
      port: address.port,
      server,
    });
  }

  #pipe(flow: Flow): void {
    const { direction, from, into } = flow;
    this.#flows.add(flow);
    from.setNoDelay(true);
    from.on("data", (chunk: Buffer) => {
      const delayMs = this.#delayMs.get(direction.to) ?? 0;
      if (delayMs > 0) setTimeout(() => this.#forward(flow, chunk), delayMs);
      else this.#forward(flow, chunk);
    });
    into.on("drain", () => this.#applyBackpressure(flow));
    from.on("error", () => from.destroy());
    // A close must not cross a cut link, so in that case the other side is closed only after an idle timeout.
    from.on("close", () => {
      this.#flows.delete(flow);
      if (!this.#cut.has(keyOf(direction))) into.destroy();
      else into.setTimeout(1_000, () => into.destroy());
    });
    from.on("end", () => from.destroy());
    this.#applyBackpressure(flow);
  }

  #forward(flow: Flow, chunk: Buffer): void {
    if (flow.into.destroyed) return;
    flow.into.write(chunk);
    this.#applyBackpressure(flow);
  }

  #applyBackpressure({ direction, from, into }: Flow): void {
    const held = this.#cut.has(keyOf(direction)) || into.writableLength > HIGH_WATER_BYTES;
    if (held) from.pause();
    else from.resume();
  }
}

function keyOf({ from, to }: Direction): string {
  return `${from}>${to}`;
}

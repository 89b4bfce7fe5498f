/** An in-process cluster with the production timeouts, whose nodes and links can fail without closing a connection. */
import { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import type { SocketEvents, StreamSocket, Transport } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { streamUrl } from "../connections/endpoint.ts";
import { ClusterTime } from "./cluster-time.ts";
import { Link } from "./faulty-link.ts";
import { deterministicRandom, failedSocket } from "./memory-transport.ts";

/** The id that stands for all clients in `link`. */
export const CLIENTS = 0;
const STEP_MS = 20;

/** Returns the client URL of a node. */
export function clientUrl(node: number): string {
  return `http://node-${node}.test:9324`;
}

/** Runs the real engine, broker and stream protocol. Time advances only in `advance` and `finish`. */
export class FaultyCluster {
  readonly memory: MemoryCluster;
  readonly endpoints: MemoryEndpoints;
  readonly time: ClusterTime;
  readonly transport: Transport;
  readonly ids: readonly number[];
  /** The internal errors of the nodes. */
  readonly faults: unknown[] = [];
  /** The number of connections that clients have closed. */
  disconnects = 0;
  readonly #links = new Map<string, Link>();

  constructor(nodes: number, seed: number) {
    this.memory = new MemoryCluster({ nodes, seed, clientUrl, requestTimeoutMs: 10_000 });
    this.ids = this.memory.nodes.map(({ id }) => id);
    // It skips no time, because the connection checks of its clients are under test.
    this.time = new ClusterTime(this.memory, { needsTime: () => false });
    this.memory.peerNetwork = (deliver, from, to) => this.link(from, to).carry(deliver);
    this.endpoints = new MemoryEndpoints(this.memory, {
      faults: { lostAnswers: 0, lateFrames: 0, deadLeaders: 0 },
      seed,
      clientUrl,
      onEvent: noop,
      onCall: noop,
      onFault: (error) => this.faults.push(error),
    });
    this.transport = {
      timers: this.time,
      random: deterministicRandom(),
      connect: (url, events) => this.#connect(url, events),
    };
  }

  link(from: number, to: number): Link {
    const link = this.#links.get(`${from}>${to}`) ?? new Link(this.time);
    this.#links.set(`${from}>${to}`, link);
    return link;
  }

  /** Cuts both directions between each of `some` and each of `others`. */
  separate(some: readonly number[], others: readonly number[]): void {
    for (const one of some) {
      for (const other of others) {
        this.link(one, other).cut();
        this.link(other, one).cut();
      }
    }
  }

  /** Stops a node's process, as SIGSTOP does. */
  freeze(node: number): void {
    this.memory.frozen.add(node);
    for (const from of [CLIENTS, ...this.ids]) this.link(from, node).cut();
  }

  heal(): void {
    this.memory.frozen.clear();
    for (const link of this.#links.values()) link.heal();
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.time.nowMs() + ms;
    while (this.time.nowMs() < untilMs) {
      this.memory.step(untilMs, STEP_MS);
      await this.time.settle();
    }
  }

  /** Advances time until `promise` has settled. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    if (await this.time.until(() => isSettled, 60_000)) return promise;
    throw new Error("a call did not finish within a minute of virtual time");
  }

  #connect(url: string, events: SocketEvents): StreamSocket {
    const node = this.ids.find((id) => streamUrl(clientUrl(id)) === url) ?? 0;
    const [up, down] = [this.link(CLIENTS, node), this.link(node, CLIENTS)];
    const socket = this.endpoints.connect(node, {
      opened: () => down.carry(() => events.opened()),
      received: (bytes) => down.carry(() => events.received(bytes)),
      ponged: () => down.carry(() => events.ponged()),
      closed: (reason) => down.carry(() => events.closed(reason)),
    });
    if (socket === undefined) return failedSocket(events, "connection refused");
    return {
      send: (bytes) => up.carry(() => socket.send(bytes)),
      ping: () => up.carry(() => socket.ping()),
      terminate: () => {
        this.disconnects += 1;
        // A node that resumes starts the requests in its buffers before it reads the end of the connection.
        up.carry(() => this.time.schedule(STEP_MS, () => socket.terminate()));
      },
      bufferedBytes: () => 0,
    };
  }
}

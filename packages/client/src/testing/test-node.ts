/** A scripted node of `createTestCluster`, which a test can crash, pause and restart. */
import type { SocketEvents, StreamSocket } from "../api/transport.ts";
import { failedSocket } from "./memory-transport.ts";
import { ProxyConnection, type ProxyDeps } from "./proxy-connection.ts";

/** One node of a {@link TestCluster}. It holds no data, so a crash affects only its connections. */
export class TestNode {
  readonly #deps: ProxyDeps;
  readonly #connections = new Set<ProxyConnection>();
  #isDown = false;
  #isPaused = false;

  constructor(deps: ProxyDeps) {
    this.#deps = deps;
  }

  /** The node id, counted from 1. */
  get id(): number {
    return this.#deps.nodeId;
  }

  /** The node's endpoint. */
  get url(): string {
    return this.#deps.url;
  }

  /** Whether the node is neither crashed nor paused. */
  get healthy(): boolean {
    return !this.#isDown && !this.#isPaused;
  }

  /** The number of open client connections. */
  get connections(): number {
    return this.#connections.size;
  }

  /** Closes the node's connections and refuses new ones, as if its process had crashed. */
  crash(): void {
    this.#isDown = true;
    for (const connection of [...this.#connections]) connection.close("connection reset");
  }

  /** Accepts connections again after `crash`. */
  restart(): void {
    this.#isDown = false;
  }

  /** Stalls the node: its connections stay open, but it neither reads nor sends anything. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Continues after `pause`, starting with the frames that were held up in the meantime. */
  resume(): void {
    this.#isPaused = false;
    for (const connection of [...this.#connections]) connection.flush();
  }

  /** Announces to the connected clients that the node is about to shut down. */
  goAway(reason: string): void {
    for (const connection of this.#connections) connection.goAway(reason);
  }

  /** Opens a client connection to this node. */
  connect(events: SocketEvents): StreamSocket {
    if (this.#isDown) return failedSocket(events, "connection refused");
    const connection = new ProxyConnection(this.#deps, events, {
      isPaused: () => this.#isPaused,
      onClosed: () => this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    return connection;
  }
}

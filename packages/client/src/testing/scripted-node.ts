/** A scripted node of `createTestCluster`, which a test can crash, pause and restart. */
import type { SocketEvents, StreamSocket } from "../api/transport.ts";
import { failedSocket } from "./memory-transport.ts";
import { ProxyConnection, type ProxyDeps } from "./proxy-connection.ts";
import type { TestNode } from "./test-node.ts";

/** The implementation of `TestNode`: a set of proxy connections to the shared engine. */
export class ScriptedNode implements TestNode {
  readonly #deps: ProxyDeps;
  readonly #connections = new Set<ProxyConnection>();
  #isDown = false;
  #isPaused = false;

  constructor(deps: ProxyDeps) {
    this.#deps = deps;
  }

  get id(): number {
    return this.#deps.nodeId;
  }

  get url(): string {
    return this.#deps.url;
  }

  get healthy(): boolean {
    return !this.#isDown && !this.#isPaused;
  }

  get connections(): number {
    return this.#connections.size;
  }

  crash(): void {
    this.#isDown = true;
    for (const connection of [...this.#connections]) connection.close("connection reset");
  }

  restart(): void {
    this.#isDown = false;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    for (const connection of [...this.#connections]) connection.flush();
  }

  goAway(reason: string): void {
    for (const connection of this.#connections) connection.goAway(reason);
  }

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

/**
 * The client port of a node with edges. It accepts connections without reading from them, and passes each to the edge
 * that has the fewest. An edge that exits is replaced after a delay that grows with its failures. While no edge is
 * available, the node serves new connections itself, so edges that cannot start cost only speed.
 */
import { createServer, type Server, type Socket } from "node:net";
import type { MonotonicMs } from "@kqueuey/base";
import { errorMessage } from "@kqueuey/contract";
import type { ServerConfig } from "../../config/spec.ts";
import { nodeClock } from "../../host/clock.ts";
import { ACCEPT_BACKLOG, type ConnectionLimit } from "../../http/connection-limit.ts";
import {
  type AdoptingListener,
  type Certificate,
  type Listener,
  listenError,
} from "../../http/listener.ts";
import type { EdgeUsage } from "../../observe/metrics/node-metrics.ts";
import { machineClocks } from "../call-frames.ts";
import type { EdgePlan } from "./edge-plan.ts";
import { EdgeProcess } from "./edge-process.ts";
import type { NodeServices } from "./node-services.ts";
import { StatePublisher } from "./state-publisher.ts";

/** What the client port needs to run edges. */
export interface EdgeOptions extends EdgePlan {
  /** Returns the client URL of a node, or undefined if it is unknown. */
  urlOfNode(id: number): string | undefined;
  /** The clock that drives the engine. It defaults to the clock of this process. */
  monotonicMs?(): MonotonicMs;
}

/** Options of `EdgePool`. */
export interface EdgePoolOptions extends EdgeOptions {
  readonly config: ServerConfig;
  readonly version: string;
  readonly certificate: Certificate | undefined;
}

/** How the pool accepts connections. */
export interface AcceptDeps {
  /** Serves connections in this process. */
  readonly listener: AdoptingListener;
  readonly connectionLimit: ConnectionLimit;
  onAcceptError(error: Error): void;
}

const CHECK_INTERVAL_MS = 1_000;
/** The port opens after this time even if some edges have not started. */
const START_WAIT_MS = 10_000;
/** The delay before an edge is replaced. It doubles with each failure, until an edge has run for `stableMs`. */
const RESTART_DELAY = { firstMs: 100, maxMs: 30_000, stableMs: 60_000 };
/** How long a scrape, or a shutdown after its grace period, waits for an edge. */
const RESPONSE_WAIT_MS = 1_000;
/** The grace period when the node needs the memory of its edges. It is longer than a long poll. */
const RETIRE_GRACE_MS = 25_000;

/** Runs the edges of a node behind its client port. */
export class EdgePool implements Listener {
  readonly #options: EdgePoolOptions;
  readonly #accept: AcceptDeps;
  readonly #services: NodeServices;
  readonly #server: Server;
  readonly #state: StatePublisher;
  /** The least recently used edge comes first. */
  readonly #edges = new Set<EdgeProcess>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #certificate: Certificate | undefined;
  /** Once true, edges get no new connections and are not replaced. */
  #areEdgesStopping = false;
  #failures = 0;
  #cpuSeconds = 0;

  constructor(options: EdgePoolOptions, accept: AcceptDeps, services: NodeServices) {
    this.#options = options;
    this.#accept = accept;
    this.#services = services;
    this.#certificate = options.certificate && pairOf(options.certificate);
    this.#server = createServer({ pauseOnConnect: true }, (socket) => this.#onConnection(socket));
    this.#state = new StatePublisher({
      services,
      urlOfNode: (id) => options.urlOfNode(id),
      publish: (state) => {
        for (const { rpc } of this.#edges) rpc.notify("update", state);
      },
    });
  }

  get connections(): number {
    let connections = this.#accept.listener.connections;
    for (const edge of this.#edges) connections += edge.connections;
    return connections;
  }

  /** Starts the edges first, because a connection stays in the process that it was given to. */
  async listen(): Promise<{ readonly host: string; readonly port: number }> {
    const { host, port } = this.#options.config.clientListen;
    this.#state.start();
    this.#timers.add(setInterval(() => this.#check(), CHECK_INTERVAL_MS).unref());
    const starting = Array.from({ length: this.#options.count }, () => this.#start(0));
    await waitAtMost(START_WAIT_MS, starting);
    const server = this.#server;
    try {
      await new Promise<void>((resolve, reject) => {
        server.once("error", (error) => reject(listenError(host, port, error)));
        server.listen({ host, port, backlog: ACCEPT_BACKLOG }, resolve);
      });
    } catch (error) {
      await this.stop(0);
      throw error;
    }
    server.on("error", (error) => this.#accept.onAcceptError(error));
    // The client URL may contain the port, which the caller is about to learn.
    setImmediate(() => this.#state.publish());
    const address = server.address();
    return { host, port: typeof address === "object" && address !== null ? address.port : port };
  }

  renew(certificate: Certificate): void {
    this.#accept.listener.renew(certificate);
    this.#certificate = pairOf(certificate);
    for (const { rpc } of this.#edges) rpc.notify("renew", this.#certificate);
  }

  /** Makes the edges forget the access keys that they have seen. */
  keysReloaded(): void {
    this.#state.keysReloaded();
  }

  /** Tells the stream clients of all edges to reconnect to another node. */
  goAway(): void {
    this.#state.publish();
    for (const { rpc } of this.#edges) rpc.notify("goAway", undefined);
  }

  /** Adds the edges' calls to the node's metrics, and returns the edges' resource usage. */
  async collectMetrics(): Promise<EdgeUsage> {
    const serving = [...this.#edges].filter(({ isServing }) => isServing);
    await waitAtMost(
      RESPONSE_WAIT_MS,
      serving.map((edge) => edge.report()),
    );
    return {
      running: serving.filter(({ isServing }) => isServing).length,
      failures: this.#failures,
      cpuSeconds: this.#cpuSeconds,
      residentBytes: serving.reduce((sum, { residentBytes }) => sum + residentBytes, 0),
    };
  }

  async stop(graceMs: number): Promise<void> {
    if (this.#server.listening) this.#server.close();
    await Promise.all([this.#accept.listener.stop(graceMs), this.#stopEdges(graceMs)]);
  }

  async #stopEdges(graceMs: number): Promise<void> {
    this.#areEdgesStopping = true;
    for (const timer of this.#timers) clearTimeout(timer);
    const stopEdge = async (edge: EdgeProcess): Promise<void> => {
      if (edge.isServing) await waitAtMost(graceMs + RESPONSE_WAIT_MS, [edge.drain(graceMs)]);
      edge.kill("the node is stopping its edges");
      await edge.exited;
    };
    await Promise.all([...this.#edges].map(stopEdge));
    this.#state.stop();
  }

  #check(): void {
    for (const edge of this.#edges) edge.check();
    const { nodeBytesMax } = this.#options;
    if (nodeBytesMax === undefined) return;
    const residentBytes = process.memoryUsage.rss();
    if (residentBytes <= nodeBytesMax) return;
    const advice =
      "the node needs the memory of its edges and now serves its clients itself: raise its memory limit and restart it";
    this.#services.logger.warn("edges.stopped", { residentBytes, advice });
    this.goAway();
    void this.#stopEdges(RETIRE_GRACE_MS);
  }

  #onConnection(socket: Socket): void {
    socket.on("error", () => socket.destroy());
    const isWithinLimit = this.#accept.connectionLimit.accept(socket, this.connections);
    let chosen: EdgeProcess | undefined;
    for (const edge of this.#edges) {
      if (edge.isAvailable && edge.connections < (chosen?.connections ?? Infinity)) chosen = edge;
    }
    if (chosen === undefined || !isWithinLimit || this.#areEdgesStopping) {
      this.#accept.listener.adopt(socket);
      return;
    }
    // Edges with equally many connections take turns.
    this.#edges.delete(chosen);
    this.#edges.add(chosen);
    chosen.take(socket);
  }

  /** Starts an edge, which replaces one that has failed `failures` times in a row. Resolves when it serves or fails. */
  async #start(failures: number): Promise<void> {
    const { config, count, program, version } = this.#options;
    const { monotonicMs = () => nodeClock.monotonicMs() } = this.#options;
    const { calls, logger } = this.#services;
    const state = this.#state.publish();
    let edge: EdgeProcess;
    try {
      edge = new EdgeProcess({
        program,
        services: this.#services,
        monotonicMs,
        machine: machineClocks,
        schedule: (flush) => process.nextTick(flush),
        publishChanges: () => this.#state.publishChanges(),
        onReport: (report) => {
          calls.add(report.calls);
          this.#cpuSeconds += report.cpuSeconds;
        },
      });
    } catch (error) {
      this.#onFailure({ why: errorMessage(error) }, failures);
      return;
    }
    const { pid } = edge;
    const startedMs = performance.now();
    this.#edges.add(edge);
    void edge.exited.then((why) => {
      this.#edges.delete(edge);
      const wasStable = performance.now() - startedMs >= RESTART_DELAY.stableMs;
      this.#onFailure({ pid, why }, wasStable ? 0 : failures);
    });
    await edge.start({ version, config, count, certificate: this.#certificate, state });
    if (edge.isServing) logger.info("edge.started", { pid });
  }

  #onFailure(
    fields: { readonly pid?: number | undefined; readonly why: string },
    failures: number,
  ): void {
    if (this.#areEdgesStopping) return;
    this.#failures += 1;
    const restartInMs = Math.min(RESTART_DELAY.maxMs, RESTART_DELAY.firstMs * 2 ** failures);
    this.#services.logger.error("edge.failed", { ...fields, restartInMs });
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      void this.#start(failures + 1);
    }, restartInMs);
    this.#timers.add(timer.unref());
  }
}

/** Copies only what an edge needs of the node's credentials. */
function pairOf({ cert, key }: Certificate): Certificate {
  return { cert, key };
}

/** Resolves when all promises have resolved, or after `limitMs`. */
async function waitAtMost(limitMs: number, promises: readonly Promise<void>[]): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, limitMs);
  });
  await Promise.race([Promise.all(promises), timeout]);
  clearTimeout(timer);
}

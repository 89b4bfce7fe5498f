/** The real server code in one process of a simulated node, and the edges of that process. */
import { must, type NodeId, type Prng, wallTime } from "@kqueuey/base";
import { serveNode } from "@kqueuey/server/served-node";
import {
  brokerPorts,
  type CallObserver,
  type Host,
  type MemoryPort,
  type ServedNode,
  type ServerConfig,
  serverConfig,
} from "@kqueuey/server/testing";
import type { ProcessServer, SimCluster } from "@kqueuey/sim";
import { EventLoop } from "./event-loop.ts";

/** A process that accepts client connections: a node or one of its edges. */
export interface Listener {
  readonly loop: EventLoop;
  readonly port: MemoryPort;
  readonly served: ServedNode;
}

/** The environment of a server. */
export interface NodeServerDeps {
  readonly sim: SimCluster;
  readonly random: Prng;
  readonly config: Partial<ServerConfig>;
  readonly edges: number;
  readonly onCall: CallObserver | undefined;
  readonly hasInstantCalls: boolean;
  onError(error: unknown): void;
  /** Resets the connections of the node's processes that have ended. */
  resetConnections(): void;
}

type EngineProcess = Parameters<ProcessServer["start"]>[0];

const EDGE_START_MS = 50;
const EDGE_RESTART_MS = 500;

/** Returns the client URL of a node. No name is ever resolved. */
export function urlOf(node: number): string {
  return `http://node-${node}.test:9324`;
}

/** Returns the node to which a URL leads, or 0 if it leads to none. */
export function nodeOf(url: string): number {
  return Number(/\/\/node-(\d+)\.test/.exec(url)?.[1] ?? 0);
}

/** Attaches the server to an engine, and starts, pauses and ends with it. */
export class NodeServer implements ProcessServer {
  readonly ports: ProcessServer["ports"];
  readonly #id: NodeId;
  readonly #deps: NodeServerDeps;
  readonly #loop: EventLoop;
  readonly #edges: (Listener & { kill(): void })[] = [];
  #process: EngineProcess | undefined;
  #served: ServedNode | undefined;
  #isPoweredOff = false;

  constructor(id: NodeId, deps: NodeServerDeps) {
    this.#id = id;
    this.#deps = deps;
    this.#loop = new EventLoop(deps.sim.world, () => {
      if (this.#process?.hasEnded === true) return "ended";
      return this.#process?.isPaused === true ? "paused" : "running";
    });
    this.ports = brokerPorts(this.#hostOf(this.#loop), serverConfig(deps.config));
  }

  /** Undefined until the engine has opened its data directory, and after the end of the process. */
  get served(): ServedNode | undefined {
    const isRunning = !this.#loop.hasEnded && this.#process?.engine.phase === "running";
    return isRunning ? this.#served : undefined;
  }

  start(process: EngineProcess): void {
    this.#process = process;
    this.#deps.resetConnections();
    this.#served = serveNode({
      host: this.#hostOf(this.#loop),
      engine: process.engine,
      config: { ...this.#deps.config, nodeId: this.#id },
      urlOfNode: urlOf,
      brokerOptions: { hasSimulatedTime: this.#deps.hasInstantCalls },
      onCall: this.#deps.onCall,
      onFault: (error) => {
        if (!process.hasEnded) this.#deps.onError(error);
      },
    });
    for (let i = 0; i < this.#deps.edges; i++) this.#startEdge();
  }

  readonly applied: ProcessServer["applied"] = (machine) => this.#served?.applied(machine);

  /** A machine without power is silent, so its clients see no reset until it is back. */
  readonly ended: ProcessServer["ended"] = (kind) => {
    this.#isPoweredOff = kind === "power";
    if (!this.#isPoweredOff) this.#deps.resetConnections();
  };

  /** Chooses the process that gets a new connection. Returns undefined if the machine refuses it. */
  accept(random: Prng): Listener | undefined {
    const served = this.#isPoweredOff ? this.#served : this.served;
    if (served === undefined) return undefined;
    if (this.#edges.length > 0) return random.pick(this.#edges);
    return { loop: this.#loop, port: served.port, served };
  }

  /** Returns false if the node has no running edge. */
  killEdge(position: number): boolean {
    if (this.#loop.hasEnded || this.#edges.length === 0) return false;
    this.#deps.sim.log(this.#id, "an edge is killed");
    must(this.#edges.splice(position % this.#edges.length, 1)[0], "an edge").kill();
    this.#deps.resetConnections();
    this.#loop.after(EDGE_RESTART_MS, () => this.#startEdge());
    return true;
  }

  /** An edge is a process of its own: it ends with its node, but keeps running while the node is paused. */
  #startEdge(): void {
    const { served } = this;
    if (served === undefined) {
      this.#loop.after(EDGE_START_MS, () => this.#startEdge());
      return;
    }
    const { sim, random } = this.#deps;
    let isKilled = false;
    const loop = new EventLoop(sim.world, () =>
      isKilled || this.#loop.hasEnded ? "ended" : "running",
    );
    const edge = served.startEdge({
      host: this.#hostOf(loop),
      delayMs: () => random.between(0, this.#deps.hasInstantCalls ? 0 : 2),
    });
    const kill = (): void => {
      isKilled = true;
      edge.kill();
    };
    this.#edges.push({ loop, port: edge.port, served, kill });
  }

  #hostOf(loop: EventLoop): Host {
    const { sim, random } = this.#deps;
    return {
      monotonicMs: () => sim.monotonicMs(this.#id),
      wallMs: () => wallTime(sim.wallMs(this.#id)),
      after: (delayMs, run) => loop.after(delayMs, run),
      yield: (run) => loop.yield(run),
      randomBytes: (count) => new Uint8Array(count).map(() => random.nextU32()),
    };
  }
}

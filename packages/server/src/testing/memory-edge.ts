/** An edge without a process or sockets. Both ends of its channel run the same code as in production. */
import { KQueueyError } from "@kqueuey/contract";
import { createAuthenticator } from "../auth/sigv4/authenticator.ts";
import type { MachineClocks } from "../edge/call-frames.ts";
import { Channel } from "../edge/channel.ts";
import { openEdgeLink } from "../edge/node/edge-link.ts";
import { StatePublisher } from "../edge/node/state-publisher.ts";
import { backendHandlers, EdgeBackend } from "../edge/process/edge-backend.ts";
import type { EdgeCalls, NodeCalls } from "../edge/protocol.ts";
import { Rpc } from "../edge/rpc.ts";
import type { Host } from "../host/host-port.ts";
import type { HostedNode } from "./hosted-node.ts";
import { MemoryPipe } from "./memory-pipe.ts";
import { MemoryPort } from "./memory-port.ts";
import type { CallObserver } from "./observe-calls.ts";

/** Dependencies of `MemoryEdge`. */
export interface MemoryEdgeDeps {
  /** The host of the edge's own process. */
  readonly host: Host;
  /** Returns how long the next batch of messages takes to cross the pipe. By default, it takes no time. */
  readonly delayMs?: () => number;
  readonly onCall?: CallObserver | undefined;
}

/** One edge of a node. Until `start` is called, it learns of no change of the node's state, so its cache goes stale. */
export class MemoryEdge {
  readonly backend: EdgeBackend;
  readonly port: MemoryPort;
  /** The edge's end of the pipe. */
  readonly pipe: MemoryPipe;
  readonly #state: StatePublisher;
  #stopWatching: (() => void) | undefined;

  constructor(node: HostedNode, { host, onCall, delayMs = () => 0 }: MemoryEdgeDeps) {
    const services = {
      ...node.backend.services,
      ...{
        nodeRoutes: [],
        adminRoute: unsupported,
        backup: { guard: unsupported, handle: unsupported },
      },
    };
    const { monotonicMs, wallMs, yield: schedule } = services.host;
    const machine: MachineClocks = {
      monotonicMicros: () => Math.floor(monotonicMs() * 1_000),
      wallMs,
    };
    const nodeEnd = new MemoryPipe(services.host, delayMs, () => this.pipe);
    this.pipe = new MemoryPipe(host, delayMs, () => nodeEnd);
    const publishChanges = (): number => this.#state.publishChanges();
    const link = openEdgeLink(
      nodeEnd,
      { services, machine, monotonicMs, schedule, publishChanges },
      { socketReceived: unsupported, socketClosed: unsupported },
    );
    this.#state = new StatePublisher({
      services,
      urlOfNode: node.urlOfNode,
      publish: (state) => {
        if (this.#stopWatching !== undefined) link.notify("update", state);
      },
    });
    const channel = new Channel(this.pipe, {
      schedule: host.yield,
      onMessage: (kind, payload) => this.backend.onMessage(kind, payload),
      onClose: () => {
        this.#state.stop();
        this.#stopWatching?.();
        this.port.reset();
      },
    });
    const rpc = new Rpc<EdgeCalls, NodeCalls>(channel, {
      ...backendHandlers(() => this.backend),
      ...{ start: unsupported, renew: unsupported, report: unsupported },
      ...{ goAway: unsupported, close: unsupported },
    });
    this.backend = new EdgeBackend(
      { config: node.backend.api.config, state: this.#state.publish() },
      { host, machine, channel, rpc, loadAuthenticator: async (keys) => createAuthenticator(keys) },
    );
    this.port = new MemoryPort(this.backend.api, onCall);
  }

  /** Starts the periodic work: the node publishes its state, and the edge checks that the node responds. */
  start(): void {
    this.#state.start();
    this.#stopWatching = this.backend.watchNode(() => this.port.reset());
  }

  /** Ends the edge as SIGKILL does. The node still reads what the edge has written, and the clients see a reset. */
  kill(): void {
    this.pipe.destroy();
  }
}

function unsupported(): never {
  throw new KQueueyError("UNSUPPORTED", "an in-memory edge serves only the client APIs");
}

/**
 * Wraps a real client to record the calls that commands make. Tests can also replace single calls, for states that the
 * in-memory cluster cannot produce: arbitrary errors, lost bodies, and nodes with real HTTP addresses.
 */
import type { ClusterClient, ClusterStatus, KQueueyError } from "@kqueuey/client";
import { moveTasksOf } from "@kqueuey/client/internal";

/** The methods that return no promise, and are therefore not observed. */
const SYNCHRONOUS: ReadonlySet<string | symbol> = new Set(["children", "nextRequestId"]);

/** Observes all the clients that it wraps. */
export class ClientSpy {
  /** Every call in order, as `[method, ...arguments]`. Calls on a queue have its name as their first argument. */
  readonly calls: unknown[][] = [];
  /** Replacements for methods of the client. */
  readonly stubs: Partial<ClusterClient> = {};
  /** While it is set, every call fails with this error instead of reaching the cluster. */
  failure: KQueueyError | undefined;
  /** Runs, and is awaited, before each call reaches the cluster. */
  beforeCall: (method: string, ...args: unknown[]) => unknown = () => undefined;
  /** How many clients were closed. */
  closed = 0;

  /** The methods that were called, in order. */
  get methods(): readonly unknown[] {
    return this.calls.map(([method]) => method);
  }

  /** Makes `clusterStatus` return a cluster with these nodes. They are healthy followers unless stated otherwise. */
  stubStatus(
    nodes: readonly Partial<ClusterStatus["nodes"][number]>[],
    changes: Partial<ClusterStatus> = {},
  ): ClusterStatus {
    const node = { role: "follower", clientUrl: "", peerAddress: "", appliedIndex: 1 };
    const status: ClusterStatus = {
      clusterId: "dev",
      leader: 1,
      term: 1,
      pausedQueues: [],
      nodes: nodes.map((each, at) => ({
        ...node,
        id: at + 1,
        healthy: true,
        conditions: [],
        ...each,
      })),
      ...changes,
    };
    this.stubs.clusterStatus = async () => status;
    return status;
  }

  /** Returns `client` with its calls, and those on its queues and topics, observed. */
  wrap(client: ClusterClient): ClusterClient {
    return new Proxy(client, {
      get: (target, method) => {
        if (method === "queue") return (name: string) => this.#wrapHandle(target.queue(name), name);
        if (method === "topic") return (name: string) => this.#wrapHandle(target.topic(name), name);
        // This is the property from which `moveTasksOf` reads the native calls.
        if (typeof method === "symbol" && Reflect.get(target, method) === moveTasksOf(target))
          return this.#wrapHandle(moveTasksOf(target));
        if (method !== "close") {
          return this.#observe(method in this.stubs ? this.stubs : target, method, []);
        }
        return () => {
          this.closed += 1;
          return target.close();
        };
      },
    });
  }

  #wrapHandle<T extends object>(handle: T, ...prefix: string[]): T {
    return new Proxy(handle, { get: (target, method) => this.#observe(target, method, prefix) });
  }

  #observe(target: object, method: string | symbol, prefix: readonly string[]): unknown {
    const member: unknown = Reflect.get(target, method);
    if (typeof member !== "function") return member;
    if (SYNCHRONOUS.has(method)) return member.bind(target);
    return async (...args: unknown[]): Promise<unknown> => {
      const recorded = [...prefix, ...args.flatMap(withoutSignal)];
      this.calls.push([String(method), ...recorded]);
      await this.beforeCall(String(method), ...recorded);
      if (this.failure !== undefined) throw this.failure;
      return Reflect.apply(member, target, args);
    };
  }
}

/** Removes the abort signal from an options argument, and drops the argument if nothing else is left. */
function withoutSignal(argument: unknown): readonly unknown[] {
  if (argument === undefined) return [];
  if (typeof argument !== "object" || argument === null || !("signal" in argument)) {
    return [argument];
  }
  const { signal: _, ...others } = argument;
  return Object.keys(others).length === 0 ? [] : [others];
}

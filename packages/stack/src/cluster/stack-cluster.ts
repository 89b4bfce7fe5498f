/**
 * A simulated cluster with the whole stack: the real server on each process of the engine simulator, and application
 * processes with the real client. It opens no socket and replaces no global, and its plan determines the whole run.
 */
import {
  assert,
  type GroupId,
  groupId,
  must,
  type NodeId,
  type Prng,
  type WaitLimits,
} from "@kqueuey/base";
import type { AccessKey } from "@kqueuey/contract";
import type { ServedNode, ServerConfig } from "@kqueuey/server/testing";
import {
  type Checker,
  describeViolation,
  EngineInvariants,
  groupConfigOf,
  type Nemesis,
  type Observer,
  raftCheckers,
  SimCluster,
  stream,
  unfinished,
  VIOLATION_PREFIX,
  type Violation,
  WALL_EPOCH_MS,
  whyUnsettled,
} from "@kqueuey/sim";
import type { RunReport } from "@kqueuey/sim/campaign";
import { AppProcess } from "./app-process.ts";
import { ClientNetwork } from "./client-network.ts";
import { type ClusterPlan, PLAIN_CLUSTER } from "./cluster-plan.ts";
import { FaultInjector } from "./fault-injector.ts";
import type { Links } from "./links.ts";
import { lowerCaps } from "./low-caps.ts";
import { NodeServer, type NodeServerDeps, urlOf } from "./node-server.ts";
import { runInVirtualTime } from "./scheduler.ts";
import type { StackFault } from "./stack-fault.ts";

/** The settings of a cluster that are not part of its plan. */
export interface StackOptions {
  /** Changes to the production configuration of every node. */
  readonly config?: Partial<ServerConfig>;
  /** Creates further observers for each Raft group, including group 0. */
  readonly observersOf?: (group: GroupId) => readonly Observer[];
  /** The true wall-clock time at the start. */
  readonly wallMs?: number;
  readonly onCall?: NodeServerDeps["onCall"];
  /** Whether the connections of clients, the pipes of edges and searches take no virtual time. */
  readonly hasInstantCalls?: boolean;
  /** A fixed latency for the connections of clients. By default each frame takes 1 or 2 ms. */
  readonly clientLatencyMs?: number;
  /** Whether to run without the checkers, whose calls into the replicas would distort a count of calls. */
  readonly skipsCheckers?: boolean;
  /** How long calls wait at a leader with a low capacity. The default is a few milliseconds. */
  readonly waits?: WaitLimits;
}

const BRIEF_WAITS: WaitLimits = { waitMs: 10, burstMs: 20, overloadWaitMs: 4 };

/** The default of a production node. */
const REQUEST_TIMEOUT_MS = 10_000;
const WAIT_LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 20;

/** Runs a scripted test, by default on one node. Rejects if the script does, or if the run has a violation. */
export async function simulate<T>(
  settings: Partial<ClusterPlan> & StackOptions,
  script: (stack: StackCluster) => Promise<T>,
): Promise<T> {
  const stack = new StackCluster(settings, settings);
  // A violation takes precedence, because it is the likely cause of a failure of the script.
  return await stack
    .run(() => script(stack))
    .finally(() => {
      const lines = stack.result().violations.map(describeViolation);
      if (lines.length > 0) throw new Error(`the run had violations:\n${lines.join("\n")}`);
    });
}

/** Owns the nodes, the applications and the virtual time of one run. */
export class StackCluster {
  /** The engines, disks and peer network. Only `run` may advance its time. */
  readonly sim: SimCluster;
  readonly links: Links;
  readonly urlOf = urlOf;
  /** The features of the lowered caps that have been reached. */
  readonly reachedCaps: Set<string> = new Set();
  readonly #plan: ClusterPlan;
  readonly #options: StackOptions;
  readonly #network: ClientNetwork;
  readonly #checkers: Checker[] = [];
  readonly #violations: Violation[] = [];
  /** The latest process of each name. */
  readonly #apps = new Map<string, AppProcess>();
  readonly #streams = new Map<string, Prng>();
  readonly #earlierFaults: FaultInjector[] = [];
  #faults: FaultInjector;
  #adminKey: AccessKey | undefined;

  constructor(settings: Partial<ClusterPlan>, options: StackOptions = {}) {
    const plan = { ...PLAIN_CLUSTER, ...settings };
    this.#plan = plan;
    this.#options = options;
    const { nodes, clocks, network, sleeps, memoryBytes } = plan;
    this.sim = new SimCluster({
      seed: stream(plan.seed, "cluster").nextU32(),
      nodes,
      clocks,
      network,
      sleeps,
      diskFaults: plan.disk,
      ...plan.sizes,
      ...(memoryBytes !== undefined && { memoryBytes }),
      ...(plan.hasLowCapacity === true && {
        pacing: { callsPerRun: 1, runsInFlight: 1, waits: options.waits ?? BRIEF_WAITS },
      }),
      requestTimeoutMs: options.config?.requestTimeoutMs ?? REQUEST_TIMEOUT_MS,
      observers: this.#observersOf(groupId(0)),
      groups: {
        configOf: (id) => ({
          ...groupConfigOf(id, nodes, plan.groups),
          clientUrl: () => urlOf(id),
        }),
        observersOf: (group) => this.#observersOf(group),
      },
      serverOf: (id) => this.#createServer(id),
    });
    this.#network = new ClientNetwork(this.sim);
    const latencyMs = options.hasInstantCalls === true ? 0 : options.clientLatencyMs;
    if (latencyMs !== undefined) this.#network.latencyMs = { from: latencyMs, to: latencyMs };
    this.links = this.#network.links;
    this.#faults = new FaultInjector(this.#network, plan);
  }

  get nowMs(): number {
    return this.sim.world.nowMs;
  }

  /** The true wall-clock time, which the applications see. */
  get wallMs(): number {
    return (this.#options.wallMs ?? WALL_EPOCH_MS) + Math.floor(this.nowMs);
  }

  /** The access key with all rights, if the cluster is secured. */
  get adminKey(): AccessKey | undefined {
    return this.#adminKey;
  }

  /** The nemesis of the current fault phase. */
  get nemesis(): Nemesis {
    return this.#faults.nemesis;
  }

  /** Whether no injected fault is in progress, and every node is ready and knows all leaders. */
  get isCalm(): boolean {
    return this.#faults.nemesis.isFaultFree && this.#network.isFaultFree && this.#isReady();
  }

  /** Advances virtual time until `body` has settled. The first call starts the cluster and waits until it is ready. */
  run<T>(body: () => Promise<T>): Promise<T> {
    const started = async (): Promise<T> => {
      if (this.#network.servers.size === 0) await this.#start();
      return body();
    };
    const { cacheCap } = this.#plan;
    const restoreCaps = cacheCap === undefined ? undefined : lowerCaps(cacheCap, this.reachedCaps);
    const onError = (error: unknown): void => this.#reportError(error);
    return runInVirtualTime(this.sim.world, started, onError).finally(restoreCaps);
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.sim.world.schedule(Math.max(0, durationMs), resolve));
  }

  /** Waits for a condition. Returns false if it does not hold within `limitMs`. */
  async until(
    condition: () => boolean | Promise<boolean>,
    limitMs = WAIT_LIMIT_MS,
  ): Promise<boolean> {
    const endMs = this.nowMs + limitMs;
    while (!(await condition())) {
      if (this.nowMs >= endMs) return false;
      await this.sleep(POLL_INTERVAL_MS);
    }
    return true;
  }

  /** Starts an application process. The name of a killed process may be used again. */
  spawn(name: string, { hasRenewalThread = false } = {}): AppProcess {
    const app = new AppProcess(name, {
      network: this.#network,
      hasRenewalThread,
      random: this.#randomOf(`application ${name}`),
      wallMs: () => this.wallMs,
      accessKey: () => this.#adminKey,
    });
    this.#apps.set(name, app);
    return app;
  }

  /** Schedules a fault `atMs` from now. `onEffect` is called right after a connection fault has hit a process. */
  inject(fault: StackFault, onEffect?: (process: AppProcess) => void): void {
    this.#faults.inject(fault, (name) => {
      const app = this.#apps.get(name);
      if (app !== undefined) onEffect?.(app);
    });
  }

  /** Ends all faults, starts or resumes all nodes, and waits for their recovery. New faults may follow. */
  async heal(): Promise<void> {
    const faults = this.#faults;
    faults.heal();
    if (!(await this.until(() => faults.nemesis.isHealed && this.#hasLeaders()))) {
      const what = `no recovery within ${WAIT_LIMIT_MS} ms; ${faults.nemesis.recoveries} nodes await readmission`;
      this.report({
        checker: "run",
        promise: "the cluster recovers once its faults end",
        ...unfinished(what),
      });
    }
    this.#earlierFaults.push(faults);
    this.#faults = new FaultInjector(this.#network, this.#plan);
  }

  /** Turns authentication on through a node. Only the clients that are created afterwards have the access key. */
  async secure(node: number): Promise<void> {
    const { keys } = must(this.served(node), "a running node");
    const { id, secret } = await keys.secure("admin", "simulator");
    this.#adminKey = { id, secret };
  }

  /** Returns the server of a node, or undefined unless the node is running. */
  served(id: number): ServedNode | undefined {
    return this.#network.servers.get(id)?.served;
  }

  /** Returns the broker of a running node. Its calls need no access key. */
  broker(id: number): ServedNode["broker"] {
    return must(this.served(id), "a running node").broker;
  }

  /** Returns the leader of a queue, or of its first partition. */
  leaderOf(queue: string): NodeId | undefined {
    const entry = this.sim.leadingReplica()?.machine.findQueue(queue);
    return entry && this.sim.leader(entry.partitions?.[0]?.group ?? entry.group);
  }

  log(text: string): void {
    this.sim.log(undefined, text);
  }

  report(violation: Violation): void {
    this.#violations.push(violation);
    this.log(VIOLATION_PREFIX + describeViolation(violation));
  }

  /** Returns the report of the run so far. Its features are the faults that took effect and the reached caps. */
  result(): Omit<RunReport, "acknowledged" | "tombstones"> {
    const { sim } = this;
    const phases = [...this.#earlierFaults, this.#faults];
    const injected = phases.flatMap((phase) => phase.injected);
    const checkers = [...this.#checkers, ...phases.map(({ nemesis }) => nemesis)];
    return {
      violations: [
        ...checkers.flatMap(({ violations }) => violations),
        ...this.#nodeViolations(),
        ...this.#violations,
      ],
      features: [...new Set(injected), ...this.reachedCaps],
      faults: injected.length,
      virtualMs: this.nowMs,
      steps: sim.world.steps,
      trace: [...sim.trace, `${this.nowMs} - digest of all client frames: ${this.#network.digest}`],
    };
  }

  async #start(): Promise<void> {
    const { sim } = this;
    const { wallMs } = this.#options;
    if (wallMs !== undefined) for (const id of sim.ids) sim.jumpClock(id, wallMs - WALL_EPOCH_MS);
    sim.startAll();
    const isSettled = (): boolean =>
      sim.activeGroups.length > sim.ids.length &&
      this.#isReady() &&
      whyUnsettled(sim) === undefined;
    assert(await this.until(isSettled), "the cluster did not start within the time limit");
    if (!this.#plan.secured) return;
    await this.secure(1);
    assert(await this.until(isSettled), "the first access key did not reach all nodes");
  }

  #hasLeaders(): boolean {
    return this.sim.activeGroups.every((group) => this.sim.leader(group) !== undefined);
  }

  #isReady(): boolean {
    const { sim } = this;
    return sim.ids.every((id) => {
      const engine = sim.process(id)?.engine;
      if (engine === undefined || sim.isPaused(id) || engine.unreadyReason() !== undefined)
        return false;
      return sim.activeGroups.every((group) => engine.leaderOf(group) === sim.leader(group));
    });
  }

  #observersOf(group: GroupId): Observer[] {
    const checkers = this.#options.skipsCheckers === true ? [] : this.#checkersOf(group);
    this.#checkers.push(...checkers);
    return [...checkers, ...(this.#options.observersOf?.(group) ?? [])];
  }

  #checkersOf(group: GroupId): Checker[] {
    if (group !== 0) return raftCheckers();
    return [...raftCheckers(), new EngineInvariants((id) => this.sim.process(id)?.engine)];
  }

  #createServer(id: NodeId): NodeServer {
    const server = new NodeServer(id, {
      sim: this.sim,
      random: this.#randomOf(`server ${id}`),
      config: this.#options.config ?? {},
      edges: this.#plan.edges,
      onCall: this.#options.onCall,
      hasInstantCalls: this.#options.hasInstantCalls === true,
      onError: (error) => this.#reportError(error),
      resetConnections: () =>
        this.#network.reset(
          ({ node, listener }) => node === id && listener?.loop.hasEnded === true,
        ),
    });
    this.#network.servers.set(id, server);
    return server;
  }

  /** Each name has its own random stream, so removing one process from a plan does not change the draws of another. */
  #randomOf(name: string): Prng {
    const random = this.#streams.get(name) ?? stream(this.#plan.seed, name);
    this.#streams.set(name, random);
    return random.fork();
  }

  #reportError(error: unknown): void {
    const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const promise = "no process has an internal error or an unhandled rejection";
    this.report({ checker: "internal-error", promise, what });
  }

  *#nodeViolations(): Generator<Violation> {
    const { sim } = this;
    for (const { node, reason } of sim.fatalExits)
      yield {
        checker: "run",
        promise: "no node exits with a fatal error",
        what: `node ${node}: ${reason}`,
      };
    for (const { id, replica } of sim.activeGroups.flatMap((group) => sim.views(group))) {
      const what = replica.machine.checkInvariants();
      const promise = "the invariants of the state machine hold";
      if (what !== undefined) yield { checker: "run", promise, what: `node ${id}: ${what}` };
    }
  }
}

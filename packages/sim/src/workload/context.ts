/**
 * The state that the simulated clients of a run share: the workload plan, the transport, the known queues and the phase
 * of the run.
 */
import type { GroupId, Prng } from "@kqueuey/base";
import { firstLevelWith, LEVEL_MAX, type QueueId } from "@kqueuey/queue";
import type { SimCluster } from "../cluster/cluster.ts";
import type { NewQueue } from "./admin-requests.ts";
import type { CallResult, CallSpec, ClientDriver } from "./client-driver.ts";
import type { CataloguedName, HeldReceipt, KnownQueue, Request } from "./commands.ts";
import type { FifoPlan, WorkloadPlan } from "./plan.ts";
import type { RequestIds } from "./request-ids.ts";

/** Returns a label that distinguishes a queue from earlier queues with the same name. */
export function labelOf({ name, generation }: CataloguedName): string {
  return generation === 1 ? name : `${name}#${generation}`;
}

/** The number of old receipts that are kept so that workers can present them again. */
const USED_RECEIPTS_MAX = 64;
/** Old data can have partitions from this feature level on. */
const PARTITIONS_LEVEL = 4;
const GROUP_CONTROLS_LEVEL = 11;

/** A deduplication id and the group of the message that was first sent under it. */
export interface UsedId {
  readonly group: string;
  readonly deduplicationId: string;
  readonly firstUsedAtMs: number;
}

/** What a sender decides about the repetition of a call. */
export interface Repetition {
  /** No attempt or repeat of the call is in progress after this time. */
  readonly untilMs?: number;
  /** If set, the call is certainly repeated, after this many ms. */
  readonly afterMs?: number;
}

/** The shared state and call helpers of all simulated clients. */
export class WorkloadContext {
  readonly cluster: SimCluster;
  readonly plan: WorkloadPlan;
  readonly driver: ClientDriver;
  /** The plan's queues in plan order, once they are created. */
  readonly queues: KnownQueue[] = [];
  /** The temporary queues that currently exist. */
  readonly temporary: KnownQueue[] = [];
  /** The names of deleted queues, available for reuse. */
  readonly freed: CataloguedName[] = [];
  /** The managed dead-letter queue of each temporary queue that has one. Both are in `temporary`, the owner first. */
  readonly managedQueues: Map<KnownQueue, KnownQueue> = new Map();
  /** How many managed dead-letter queues have had each name. */
  readonly managedGenerations: Map<string, number> = new Map();
  /** The FIFO queues and topics that were sent a batch key. Their sealed partitions may stay for a day. */
  readonly keptForBatchKeys: Set<QueueId> = new Set();
  /** The "owner" attribute of each queue, as last written successfully. */
  readonly owners: Map<string, string> = new Map();
  /** Receipts that were already settled or abandoned. */
  readonly used: HeldReceipt[] = [];
  /** Senders, readers, administrators and movers run while this is true. Workers run until the end. */
  isSending = false;
  /** True before the workload starts and while it drains. Clients do not misbehave then. */
  isWellBehaved = true;
  /** The number of senders, administrators and movers with an action in progress. */
  busy = 0;
  /** What the handler of a child does before its ordinary work, if anything. It does not call `done` if it crashes. */
  handleChild: ((receipt: HeldReceipt, done: () => void) => void) | undefined;
  readonly #random: Prng;
  readonly #deduplicationIds = new Map<string, UsedId[]>();
  #level = 0;
  /** The tasks that wait for the end of a suspension. */
  #suspended: (() => void)[] | undefined;

  constructor(parts: {
    readonly cluster: SimCluster;
    readonly plan: WorkloadPlan;
    readonly driver: ClientDriver;
    readonly random: Prng;
  }) {
    this.cluster = parts.cluster;
    this.plan = parts.plan;
    this.driver = parts.driver;
    this.#random = parts.random;
  }

  /** The highest feature level that a replica of group 0 has been seen with. */
  get level(): number {
    for (const { replica } of this.#level < LEVEL_MAX ? this.cluster.views() : [])
      this.#level = Math.max(this.#level, replica.machine.level);
    return this.#level;
  }

  /** True until a run that starts below level 6 has migrated. Until then, clients send only the older commands. */
  get writesOldData(): boolean {
    return this.level < firstLevelWith("hasTopics");
  }

  /** Whether a receive or a lease gets the flag of a worker. Any varying number decides, so that no draw is needed. */
  isFlagged(number: number): boolean {
    return (
      this.plan.hasClaims === true &&
      number % 4 !== 0 &&
      this.level >= firstLevelWith("marksWorkerLeases")
    );
  }

  /** Whether workers report their shutdowns. */
  get hasInterruptions(): boolean {
    return this.plan.hasClaims === true && this.level >= firstLevelWith("countsInterruptions");
  }

  get allowsFanIn(): boolean {
    return this.plan.jobs?.fanIn !== undefined && this.level >= firstLevelWith("hasFanIn");
  }

  /** Whether clients may claim places, close parents and cancel by place. */
  get allowsFlows(): boolean {
    return this.plan.jobs?.fanIn?.flows !== undefined && this.level >= firstLevelWith("hasFlows");
  }

  /** Whether clients may control message groups and use costs. */
  get allowsGroupControls(): boolean {
    return this.level >= GROUP_CONTROLS_LEVEL;
  }

  get allowsPartitions(): boolean {
    return this.level >= PARTITIONS_LEVEL;
  }

  /** The plan's queues except its dead-letter queues. */
  get workQueues(): KnownQueue[] {
    const policies = this.plan.queues.filter(({ maximumReceives }) => maximumReceives > 0);
    return this.queues.filter((_, at) => policies.every((each) => each.deadLetterQueue !== at));
  }

  later(delayMs: number, task: () => void): void {
    if (this.#suspended === undefined) this.cluster.world.schedule(delayMs, task);
    else this.#suspended.push(task);
  }

  /** Stops each client at its next pause, so that the cluster becomes idle. Returns a function that resumes them. */
  suspend(): () => void {
    const tasks: (() => void)[] = [];
    this.#suspended = tasks;
    return () => {
      this.#suspended = undefined;
      for (const task of tasks) this.later(0, task);
    };
  }

  /** Repeats `act` with random pauses until sending stops. `act` calls `done` when it has finished. */
  keepActing(client: Client, act: (done: () => void) => void): void {
    if (!this.isSending) return;
    this.busy += 1;
    act(() => {
      this.busy -= 1;
      const pauseMs = client.random.between(0, this.plan.otherPauseMs);
      this.later(pauseMs, () => this.keepActing(client, act));
    });
  }

  /** Makes a call as `client`. Occasionally it disconnects early or repeats the call later. */
  submit(
    client: Client,
    request: Request,
    done: (result: CallResult) => void,
    repetition: Repetition = {},
  ): void {
    const { rates } = this.plan;
    const { random } = client;
    const mayMisbehave = !this.isWellBehaved;
    const hangsUp = mayMisbehave && random.chance(rates.hangUp, 10_000);
    const { untilMs = Number.POSITIVE_INFINITY, afterMs } = repetition;
    const patienceMs = hangsUp ? random.between(0, 60) : Number.POSITIVE_INFINITY;
    const spec = { client: client.number, ...request };
    const kind =
      request.routedTo === undefined || afterMs !== undefined
        ? undefined
        : this.#drawCaller(client);
    const call = this.driver.submit(
      { ...spec, ...kind, ...this.#hangUp(untilMs, patienceMs) },
      done,
    );
    // Receives are not repeated, because cancelling the repeat would undo the grants that the first call holds.
    const repeats =
      mayMisbehave && request.requestKey !== undefined && request.request.kind === "command";
    if (!repeats || kind !== undefined) return;
    if (afterMs === undefined && !random.chance(rates.repeat, 10_000)) return;
    const repeat = (ended: () => void): void => {
      if (this.cluster.world.nowMs >= untilMs) ended();
      else this.driver.submit({ ...spec, repeats: call, ...this.#hangUp(untilMs) }, ended);
    };
    if (afterMs === undefined) {
      this.later(random.pick([1, 30, 400, 3_000]), () => {
        if (!this.isWellBehaved) repeat(() => undefined);
      });
      return;
    }
    // This repeat may come after the fault phase and store messages, so the drain waits for it.
    this.busy += 1;
    this.later(afterMs, () =>
      repeat(() => {
        this.busy -= 1;
      }),
    );
  }

  /** Some callers of a routed call give no request id, and some mark their first attempt. Neither repeats the call. */
  #drawCaller({ random }: Client): Pick<CallSpec, "isAnonymous" | "marksFirstTry"> | undefined {
    if (random.chance(this.plan.partitions?.anonymous ?? 0, 10_000)) return { isAnonymous: true };
    return random.chance(1, 3) ? { marksFirstTry: true } : undefined;
  }

  #hangUp(untilMs: number, patienceMs = Number.POSITIVE_INFINITY): Pick<CallSpec, "hangUpAfterMs"> {
    const hangUpAfterMs = Math.min(patienceMs, untilMs - this.cluster.world.nowMs);
    return Number.isFinite(hangUpAfterMs) ? { hangUpAfterMs } : {};
  }

  /**
   * Returns the groups among which group 0 chooses for a new queue. Often it is a single random group, so that related
   * queues are not always kept together. It is empty while the cluster has no data groups.
   */
  drawCandidates(): GroupId[] {
    const groups = this.cluster.activeGroups.slice(1);
    if (groups.length === 0 || this.#random.chance(1, 4)) return groups;
    return [this.#random.pick(groups)];
  }

  /** Returns the placement of a new queue: its candidate groups, and its partitions if it can have that many. */
  drawPlacement(
    partitions: number | undefined,
    fifo: FifoPlan | undefined,
  ): Pick<NewQueue, "candidates" | "partitions"> {
    const isPossible =
      this.allowsPartitions &&
      this.cluster.activeGroups.length > 1 &&
      fifo?.deduplicationScope !== "queue";
    if (partitions === undefined || partitions < 2 || !isPossible)
      return { candidates: this.drawCandidates() };
    return { candidates: this.drawPartitionCandidates(), partitions };
  }

  /** Returns some of the data groups. If they are few, several partitions share a group. */
  drawPartitionCandidates(): GroupId[] {
    const groups = this.#random.shuffle(this.cluster.activeGroups.slice(1));
    return this.#random.chance(1, 2) ? groups : groups.slice(0, this.#random.between(1, 3));
  }

  /** The flag that every known queue has in a run with partitions. */
  get routing(): Pick<KnownQueue, "isRouted"> {
    return this.plan.partitions === undefined ? {} : { isRouted: true };
  }

  /** Returns the deduplication ids sent to a FIFO queue. Senders add to the list and reuse its ids. */
  deduplicationIdsOf(queue: KnownQueue): UsedId[] {
    let used = this.#deduplicationIds.get(queue.name);
    if (used === undefined) {
      used = [];
      this.#deduplicationIds.set(queue.name, used);
    }
    return used;
  }

  /** Keeps spent receipts so that workers can present them again as stale receipts. */
  discard(receipts: readonly HeldReceipt[]): void {
    for (const receipt of receipts) {
      if (this.used.length < USED_RECEIPTS_MAX) this.used.push(receipt);
      else this.used[this.#random.between(0, USED_RECEIPTS_MAX - 1)] = receipt;
    }
  }
}

/** A client's number in the history, its request ids and its random generator. */
export interface Client {
  readonly number: number;
  readonly ids: RequestIds;
  readonly random: Prng;
}

/** Decides an optional behaviour. It draws nothing if the rate is 0, so that a plan without it keeps its run. */
export function happens({ random }: Client, rate = 0): boolean {
  return rate > 0 && random.chance(rate, 10_000);
}

/**
 * Copies the holds of message groups from the partitions that this node leads to the other partitions of their queues.
 * A standard queue without group limits spreads each group over all its partitions, so each of them needs every hold.
 *
 * - The reply to a release waits until the other partitions have its holds, so the caller's next receive sees them.
 * - A partition is sealed only when the newer generations have its holds, and they get no message before that.
 * - From then on, this node's list of partitions may be too old, so each release asks group 0 for the list.
 * - A new leader copies all holds again, because its predecessor may not have reached every partition.
 * - A partition rejects holds that it cannot place among the resumes of their groups. They are then read again.
 */
import {
  ByteWriter,
  type ClusterTimeMs,
  type GroupId,
  type MonotonicMs,
  type WallTimeMs,
} from "@kqueuey/base";
import {
  COMMAND,
  COMMAND_OPERATIONS_MAX,
  encodeHoldGroups,
  type GroupHold,
  type GroupSelection,
  isSeal,
  type Partition,
  type QueueId,
  type QueueMachine,
  queueIdOf,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { isRejected } from "./partitioned-call.ts";

/** The reply to a release waits this long at most. An unavailable partition gets the holds when it returns. */
const COPY_WAIT_MS_MAX = 2_000;
/** The pause after a failed call. */
const RETRY_AFTER_MS = 100;

/** The collaborators of {@link HoldCopier}. */
export interface HoldCopierDeps extends Pick<LeaderContext, "call" | "defer"> {
  machine(): Pick<QueueMachine, "partitions" | "queueIds">;
  /** Returns the partitions of a queue in this node's copy of group 0, which may be stale. */
  localPartitions(queueId: QueueId): readonly Partition[] | undefined;
}

/** The holds that wait for one step: the lookup of their source's partitions, or the delivery to one partition. */
interface Backlog {
  /** The partition that has the holds. */
  readonly source: QueueId;
  /** The partition that needs the holds. For a lookup, it is the source. */
  readonly target: QueueId;
  /** The Raft group that the step calls. */
  readonly group: GroupId;
  /** At most one hold for each message group. */
  readonly holds: Map<string, GroupHold>;
  /** The cluster time at which the next call may begin. It is infinite during a call. */
  dueAtMs: number;
}

/**
 * Each pair of a source and a target has its own backlog. If sources shared one, a hold that waits for the target to
 * apply a resume would delay the others, and two partitions could then delay each other's seals for ever.
 */
type Backlogs = Map<string, Backlog>;

/** A reply that waits until no backlog has its holds. */
interface DeferredReply {
  readonly holds: readonly GroupHold[];
  readonly untilMs: number;
  send(): void;
  lost(): void;
}

/** The copier of one period of leadership. */
export class HoldCopier implements LeaderTask {
  readonly #deps: HoldCopierDeps;
  readonly #lookups: Backlogs = new Map();
  readonly #deliveries: Backlogs = new Map();
  /** The partitions that are about to be sealed, with the holds that they had when that became known. */
  readonly #sealing = new Map<QueueId, readonly GroupHold[]>();
  #replies: DeferredReply[] = [];
  #hasStarted = false;
  #nowMs = 0;

  constructor(deps: HoldCopierDeps) {
    this.#deps = deps;
  }

  /** Returns true if a valid command would seal a partition whose holds are still being copied. */
  delays(command: Uint8Array): boolean {
    if (!isSeal(command)) return false;
    const queueId = queueIdOf(command);
    if (this.#deps.machine().partitions.isSealed(queueId)) return false;
    let holds = this.#sealing.get(queueId);
    if (holds === undefined) {
      this.#sealing.set(queueId, []);
      holds = this.#copy(queueId, "all");
      this.#sealing.set(queueId, holds);
    }
    return this.#isCopying(holds);
  }

  /** Wraps the callbacks of a valid command, so that the outcome of a release waits for the copies of its holds. */
  watch(command: Uint8Array, pending: PendingCommand): PendingCommand {
    if (command[0] !== COMMAND.releaseJobs) return pending;
    const queueId = queueIdOf(command);
    // The release may remove its messages, so their groups must be read first.
    const groups = this.#deps.machine().partitions.groupsToHold(queueId, command);
    if (groups !== "all" && groups.length === 0) return pending;
    const lost = (): void => pending.lost();
    return {
      lost,
      settled: (outcome) => {
        const send = (): void => pending.settled(outcome);
        const holds = this.#copy(queueId, groups);
        if (!this.#isCopying(holds)) send();
        else this.#replies.push({ holds, untilMs: this.#nowMs + COPY_WAIT_MS_MAX, send, lost });
      },
    };
  }

  /** Begins the calls that are due, and sends the replies that need not wait any longer. */
  run(_nowMs: MonotonicMs, _wallMs: WallTimeMs, clusterNow: ClusterTimeMs): void {
    this.#nowMs = clusterNow;
    this.#advance();
  }

  #advance(): void {
    if (!this.#hasStarted) {
      this.#hasStarted = true;
      for (const queueId of this.#deps.machine().queueIds()) this.#copy(queueId, "all");
    }
    if (
      this.#lookups.size + this.#deliveries.size + this.#replies.length + this.#sealing.size ===
      0
    )
      return;
    for (const backlog of this.#due(this.#lookups)) this.#lookUp(backlog);
    for (const backlog of this.#due(this.#deliveries)) this.#deliver(backlog);
    for (const reply of this.#replies.splice(0)) {
      if (this.#nowMs < reply.untilMs && this.#isCopying(reply.holds)) this.#replies.push(reply);
      else reply.send();
    }
    const { partitions } = this.#deps.machine();
    for (const queueId of this.#sealing.keys())
      if (!partitions.isOpen(queueId)) this.#sealing.delete(queueId);
  }

  /** Redirects the waiting callers after a step-down. Their retries wait at the next leader. */
  stop(): void {
    for (const reply of this.#replies.splice(0)) reply.lost();
  }

  /** Adds some holds of a partition to the backlogs, and returns them. */
  #copy(source: QueueId, groups: GroupSelection): readonly GroupHold[] {
    const { partitions } = this.#deps.machine();
    const parent = partitions.parentOf(source);
    const isReplaced = this.#sealing.has(source) || partitions.isSealed(source);
    if (parent === undefined && !isReplaced) return [];
    const holds = partitions.sharedHolds(source, groups);
    if (holds.length === 0) return holds;
    const local = this.#deps.localPartitions(parent ?? source) ?? [];
    if (isReplaced || !local.some(({ queueId }) => queueId === source))
      add(this.#lookups, source, { queueId: source, group: METADATA_GROUP }, holds);
    else this.#address(source, local, holds);
    // The leader may have no other reason to run again.
    this.#deps.defer(() => this.#advance());
    return holds;
  }

  #address(source: QueueId, partitions: readonly Partition[], holds: readonly GroupHold[]): void {
    for (const partition of partitions) {
      if (partition.queueId !== source && partition.stage !== "finished")
        add(this.#deliveries, source, partition, holds);
    }
  }

  #isCopying(holds: readonly GroupHold[]): boolean {
    return [...this.#lookups.values(), ...this.#deliveries.values()].some((backlog) =>
      holds.some(({ source, group }) => source === backlog.source && backlog.holds.has(group)),
    );
  }

  /** Yields the backlogs whose next call may begin, after dropping the holds that have ended. */
  *#due(backlogs: Backlogs): Iterable<Backlog> {
    for (const [pair, backlog] of backlogs) {
      if (backlog.dueAtMs > this.#nowMs) continue;
      for (const { group, untilMs } of backlog.holds.values())
        if (untilMs <= this.#nowMs) backlog.holds.delete(group);
      if (backlog.holds.size === 0) backlogs.delete(pair);
      else yield backlog;
    }
  }

  #lookUp(backlog: Backlog): void {
    const { source } = backlog;
    const holds = [...backlog.holds.values()];
    const queueId = this.#deps.machine().partitions.parentOf(source) ?? source;
    this.#call(backlog, { kind: "locate", queueId }, holds, (reply) => {
      if (reply.kind === "found") this.#address(source, reply.entry?.partitions ?? [], holds);
      return reply.kind === "found";
    });
  }

  #deliver(backlog: Backlog): void {
    const holds = [...backlog.holds.values()].slice(0, COMMAND_OPERATIONS_MAX);
    const left = holds.map(({ groupKey, untilMs, order }) => ({
      groupKey,
      order,
      ms: Math.ceil(untilMs - this.#nowMs),
    }));
    const writer = new ByteWriter();
    encodeHoldGroups(writer, { queueId: backlog.target, holds: left });
    this.#call(backlog, { kind: "command", command: writer.take() }, holds, (reply) => {
      if (isRejected(reply, "wrong-state")) this.#readAgain(backlog, holds);
      // A partition that does not exist has drained, or gets the holds when its predecessors are sealed.
      return (
        isRejected(reply, "queue-not-found") ||
        (reply.kind === "outcome" && reply.outcome.kind === "done")
      );
    });
  }

  /** Replaces holds with those that their groups have in the source now, if any. */
  #readAgain(backlog: Backlog, holds: readonly GroupHold[]): void {
    const groups = holds.map(({ group }) => group);
    for (const group of groups) backlog.holds.delete(group);
    for (const hold of this.#deps.machine().partitions.sharedHolds(backlog.source, groups))
      backlog.holds.set(hold.group, hold);
  }

  /** Makes the call of a backlog. If `handle` returns true, the holds leave it, unless they were added again. */
  #call(
    backlog: Backlog,
    request: EngineRequest,
    holds: readonly GroupHold[],
    handle: (reply: EngineReply) => boolean,
  ): void {
    backlog.dueAtMs = Number.POSITIVE_INFINITY;
    this.#deps.call(backlog.group, request, (reply) => {
      const isDone = handle(reply);
      backlog.dueAtMs = isDone ? 0 : this.#nowMs + RETRY_AFTER_MS;
      for (const hold of isDone ? holds : [])
        if (backlog.holds.get(hold.group) === hold) backlog.holds.delete(hold.group);
    });
  }
}

function add(
  backlogs: Backlogs,
  source: QueueId,
  { queueId: target, group }: Pick<Partition, "queueId" | "group">,
  holds: readonly GroupHold[],
): void {
  const pair = `${source}/${target}`;
  const backlog = backlogs.get(pair) ?? {
    source,
    target,
    group,
    holds: new Map<string, GroupHold>(),
    dueAtMs: 0,
  };
  backlogs.set(pair, backlog);
  for (const hold of holds) {
    const known = backlog.holds.get(hold.group);
    if (known === undefined || !isOlder(hold, known)) backlog.holds.set(hold.group, hold);
  }
}

/** Compares two readings of one partition's hold. It can only grow, unless a resume comes between them. */
function isOlder(hold: GroupHold, other: GroupHold): boolean {
  const bySeen = hold.order.seen - other.order.seen;
  return bySeen === 0 ? hold.untilMs < other.untilMs : bySeen < 0;
}

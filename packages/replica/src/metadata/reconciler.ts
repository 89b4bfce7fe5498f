/**
 * The reconciler runs at the leader of group 0. It copies each change of a queue to the queue's data group, records the
 * confirmation in group 0, and only then lets the caller have its reply. A send after the reply to a purge therefore
 * follows the purge in the data group's log. See docs/internals/groups/queues.md.
 *
 * All progress is in the two logs, so the next leader continues where this one stops. Each data group has its own limit
 * on commands in flight, so a group without a quorum delays only its own queues.
 */
import { ByteWriter, type GroupId, type MonotonicMs, type NodeId } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import { encodeConfirmSync, encodeSyncQueue } from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { DeletionBarrier } from "./deletion-barrier.ts";
import { PolicyRemover } from "./policy-remover.ts";

/**
 * The maximum number of queues of one data group that are being copied at a time. Each takes two commits, so this
 * limit determines how fast many queues can be created on slow disks.
 */
export const SYNCS_PER_GROUP_MAX = 128;
/** The pause after a data group has failed or rejected a command. */
export const SYNC_RETRY_MS = 50;
/** How long the deletion of a dead-letter queue waits for its source queues, whose groups may be unavailable. */
export const SOURCES_WAIT_MS = 2_000;
/** How often deferred replies are checked for callers that have gone, and for the end of that wait. */
const PRUNE_EVERY_MS = 1_000;

/** A reply that waits until the queue's data group has `version`. */
interface DeferredReply {
  readonly ticket: Ticket;
  readonly reply: EngineReply;
  readonly queueId: QueueId;
  readonly version: number;
  /** For a deleted dead-letter queue, the versions of its source queues that no longer name it. */
  readonly sources: ReturnType<PolicyRemover["pendingVersions"]>;
  readonly sourcesUntilMs: number;
}

/** The work in progress for one data group. */
interface GroupProgress {
  /** The queues whose `syncQueue` or `confirmSync` is in flight. */
  readonly busy: Set<QueueId>;
  retryAtMs: number;
}

/** The reconciler of one period of leadership. In a data group it has nothing to do. */
export class Reconciler implements LeaderTask {
  readonly #context: LeaderContext;
  readonly #groups = new Map<GroupId, GroupProgress>();
  readonly #policies: PolicyRemover;
  readonly #deletions: Pick<DeletionBarrier, "holds">;
  #deferred: DeferredReply[] = [];
  /** The machine's change counter when the deferred replies were last checked. */
  #checkedChanges = 0;
  #pruneAtMs = 0;
  #nowMs = 0;

  constructor(context: LeaderContext, deletions: Pick<DeletionBarrier, "holds">) {
    this.#deletions = deletions;
    this.#context = context;
    this.#policies = new PolicyRemover(context);
  }

  /**
   * Replies to a command for a queue as soon as the queue's data group has every change up to now. This includes
   * retries and rejections, whose outcome may describe a change that is still unconfirmed.
   */
  reply(ticket: Ticket, queueId: QueueId, reply: EngineReply): void {
    const version = this.#context.machine().remoteQueues.get(queueId)?.version ?? 0;
    const sources = this.#policies.pendingVersions(queueId);
    const sourcesUntilMs = this.#nowMs + SOURCES_WAIT_MS;
    const deferred = { ticket, reply, queueId, version, sources, sourcesUntilMs };
    if (this.#isDue(deferred)) ticket.reply(reply);
    else this.#deferred.push(deferred);
  }

  /** Releases the replies that are confirmed, and starts copying the changes that are not. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    if (this.#deferred.length > 0) this.#release();
    this.#policies.run();
    const { unconfirmed } = this.#context.machine().remoteQueues;
    if (unconfirmed.size === 0) return;
    for (const [group, queues] of unconfirmed) {
      const progress = this.#groups.get(group) ?? { busy: new Set<QueueId>(), retryAtMs: 0 };
      this.#groups.set(group, progress);
      if (nowMs < progress.retryAtMs) continue;
      for (const queueId of queues) {
        if (progress.busy.size >= SYNCS_PER_GROUP_MAX) break;
        if (progress.busy.has(queueId) || this.#deletions.holds(queueId)) continue;
        this.#sync(group, queueId, progress);
      }
    }
  }

  /** Redirects the waiting callers after a step-down. Their retries wait at the next leader. */
  stop(leader: NodeId | 0): void {
    for (const { ticket } of this.#deferred.splice(0)) ticket.reply({ kind: "not-leader", leader });
  }

  #isDue({ queueId, version, sources, sourcesUntilMs }: DeferredReply): boolean {
    if (!this.#isConfirmed(queueId, version)) return false;
    if (this.#nowMs >= sourcesUntilMs) return true;
    return sources.every((source) => this.#isConfirmed(source.queueId, source.version));
  }

  /** A queue without a record is either in this group or completely deleted. */
  #isConfirmed(queueId: QueueId, version: number): boolean {
    const remote = this.#context.machine().remoteQueues.get(queueId);
    return remote === undefined || remote.confirmed >= version;
  }

  #release(): void {
    const { queueChanges } = this.#context.machine();
    if (queueChanges === this.#checkedChanges && this.#nowMs < this.#pruneAtMs) return;
    this.#checkedChanges = queueChanges;
    this.#pruneAtMs = this.#nowMs + PRUNE_EVERY_MS;
    for (const deferred of this.#deferred.splice(0)) {
      if (this.#isDue(deferred)) deferred.ticket.reply(deferred.reply);
      else if (!deferred.ticket.cancelled) this.#deferred.push(deferred);
    }
  }

  #sync(group: GroupId, queueId: QueueId, progress: GroupProgress): void {
    const sync = this.#context.machine().remoteQueues.syncCommand(queueId);
    if (sync === undefined) return;
    const writer = new ByteWriter();
    encodeSyncQueue(writer, sync);
    progress.busy.add(queueId);
    const pause = (): void => {
      progress.busy.delete(queueId);
      progress.retryAtMs = this.#nowMs + SYNC_RETRY_MS;
    };
    const onReply = (reply: EngineReply): void => {
      if (reply.kind !== "outcome" || reply.outcome.kind !== "done") {
        pause();
        return;
      }
      const confirmation = new ByteWriter();
      encodeConfirmSync(confirmation, sync);
      const settled = (): void => void progress.busy.delete(queueId);
      this.#context.propose(confirmation.take(), 1, { settled, lost: pause });
    };
    this.#context.call(group, { kind: "command", command: writer.take() }, onReply);
  }
}

/**
 * Removes the dead-letter policies that name a deleted queue, at the leader of group 0. A source queue in another Raft
 * group would otherwise learn of the deletion only when a dead letter returns.
 *
 * The state machine drops such a policy with any `setQueue`, so the remover proposes an empty one for each source. That
 * command cannot overwrite a policy that a user has set in the meantime. The reconciler then copies the definition.
 */
import { ByteWriter } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import { encodeSetQueue, NO_REQUEST_ID } from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";

/** The maximum number of removals that are proposed and not yet applied. */
export const REMOVALS_MAX = 128;

/** The policy remover of one period of leadership. */
export class PolicyRemover {
  readonly #context: LeaderContext;
  /** The source queues whose command is in flight. */
  readonly #busy = new Set<QueueId>();
  /** The machine's change counter at the last search, or undefined if a search is due. */
  #checkedChanges: number | undefined;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  /** Returns the source queues of a deleted queue, each with the version that will lack the policy. */
  pendingVersions(target: QueueId): readonly { queueId: QueueId; version: number }[] {
    const { remoteQueues } = this.#context.machine();
    if (!remoteQueues.isDeleted(target)) return [];
    return [...(remoteQueues.deadLetterSources.get(target) ?? [])].map((queueId) => ({
      queueId,
      version: (remoteQueues.get(queueId)?.version ?? 0) + 1,
    }));
  }

  /** Proposes the next removals if the catalogue has changed. */
  run(): void {
    const { queueChanges, remoteQueues } = this.#context.machine();
    if (queueChanges === this.#checkedChanges) return;
    this.#checkedChanges = queueChanges;
    for (const [target, sources] of remoteQueues.deadLetterSources) {
      if (!remoteQueues.isDeleted(target)) continue;
      for (const source of sources) {
        if (this.#busy.size >= REMOVALS_MAX) return;
        if (!this.#busy.has(source)) this.#remove(source);
      }
    }
  }

  #remove(queueId: QueueId): void {
    const writer = new ByteWriter();
    const unchanged = { attributes: {}, extra: new Map(), tags: new Map() };
    encodeSetQueue(writer, { requestId: NO_REQUEST_ID, queueId, ...unchanged });
    const end = (): void => {
      this.#busy.delete(queueId);
      this.#checkedChanges = undefined;
    };
    this.#busy.add(queueId);
    this.#context.propose(writer.take(), 1, { settled: end, lost: end });
  }
}

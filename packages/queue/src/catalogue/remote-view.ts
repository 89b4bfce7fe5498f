/** The read-only view of group 0's remote queues, for the reconciler and the API layer. */
import type { GroupId } from "@kqueuey/base";
import type { SyncQueueCommand } from "../commands/sync-commands.ts";
import type { QueueId } from "../ids.ts";
import type { Catalogue, CatalogueEntry } from "./catalogue.ts";
import type { RemoteQueue } from "./remote-queue.ts";

/** The queues whose messages are in data groups. */
export class RemoteQueuesView {
  readonly #catalogue: Catalogue;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** The number of queues in each data group that has any. */
  get counts(): ReadonlyMap<GroupId, number> {
    return this.#catalogue.remotes.counts;
  }

  /** For each data group that has not confirmed every change, the queues concerned. */
  get unconfirmed(): ReadonlyMap<GroupId, ReadonlySet<QueueId>> {
    return this.#catalogue.remotes.unconfirmed;
  }

  /** The wall-clock time at which each paused queue was paused. */
  get paused(): ReadonlyMap<QueueId, number> {
    return this.#catalogue.remotes.paused;
  }

  /** Returns undefined for a queue that is in group 0, is not created yet, or is completely deleted. */
  get(queueId: QueueId): RemoteQueue | undefined {
    return this.#catalogue.byId(queueId)?.remote;
  }

  /** Returns the catalogue entries of a data group, in any state, ordered by id. It reads the whole catalogue. */
  entriesOf(group: GroupId): readonly CatalogueEntry[] {
    return this.#catalogue.units().filter((record) => record.group === group);
  }

  /** Returns the command that brings the queue's data group to the current version. */
  syncCommand(queueId: QueueId): SyncQueueCommand | undefined {
    const record = this.#catalogue.byId(queueId);
    if (record?.remote === undefined) return undefined;
    const { name, placement, group, state, remote } = record;
    return {
      queueId,
      version: remote.version,
      createdBelow: this.#catalogue.lowestReservedId(group),
      queue: state === "deleting" ? undefined : { name, placement, definition: remote.definition },
    };
  }
}

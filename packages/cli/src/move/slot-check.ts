/**
 * Protects the slots of a target below feature level 8, which cannot compare the order of messages. The move peeks at
 * the queue before each batch that has slots, and replaces only the messages that it has sent itself.
 */
import type { ImportedMessage } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import type { ClusterQueue } from "./cluster-queue.ts";

type Occupant = Pick<ImportedMessage, "importId" | "order">;

/** What to do with a message: send it to a `free` slot or to `replace` a known message, or give it that outcome. */
export type Verdict = "free" | "replace" | "duplicate" | "superseded" | "conflict";

const PAGE = { state: "all", limit: 100, bodyBytes: 0 } as const;
const UNKNOWN: Occupant = { importId: "" };

/** Decides which messages can be sent without replacing a newer one. */
export class SlotCheck {
  readonly #queue: ClusterQueue;
  /** The last message that the move has sent to each slot. */
  readonly #sent = new Map<string, Occupant>();

  constructor(queue: ClusterQueue) {
    this.#queue = queue;
  }

  /** Returns a verdict for each message, and assumes that the caller follows it. */
  async decide(batch: readonly ImportedMessage[]): Promise<Verdict[]> {
    const occupants = await this.#findOccupants(
      new Set(batch.flatMap(({ message }) => message.slot ?? [])),
    );
    return batch.map(({ importId, order, message: { slot } }) => {
      if (slot === undefined) return "free";
      const arriving = { importId, order };
      const verdict = verdictFor(arriving, occupants.get(slot));
      if (verdict === "conflict" || verdict === "superseded") return verdict;
      occupants.set(slot, arriving);
      this.#sent.set(slot, arriving);
      return verdict;
    });
  }

  async #findOccupants(slots: ReadonlySet<string>): Promise<Map<string, Occupant>> {
    const { client, name } = this.#queue;
    const occupants = new Map<string, Occupant>();
    if (slots.size === 0 || ((await client.describeQueue(name)).jobs?.slots ?? 0) === 0)
      return occupants;
    try {
      for (let after: number | undefined = 0; after !== undefined; ) {
        const page = await client.peekMessages(name, { after, ...PAGE });
        for (const { job, deduplicationId: importId = "" } of page.messages) {
          if (job?.slot === undefined || !slots.has(job.slot)) continue;
          const own = this.#sent.get(job.slot);
          occupants.set(job.slot, own?.importId === importId ? own : { importId });
        }
        after = page.nextAfter;
      }
    } catch (error) {
      if (!KQueueyError.is(error) || error.code !== "ACCESS_DENIED") throw error;
      for (const slot of slots) occupants.set(slot, UNKNOWN);
    }
    return occupants;
  }
}

function verdictFor({ importId, order }: Occupant, occupant: Occupant | undefined): Verdict {
  if (occupant === undefined) return "free";
  if (occupant.importId === importId) return "duplicate";
  if (order === undefined || occupant.order?.source !== order.source) return "conflict";
  return occupant.order.sequence > order.sequence ? "superseded" : "replace";
}

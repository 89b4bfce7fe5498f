/**
 * Orders the commands of one batch for a partitioned queue, in which they can take different paths and overtake each
 * other. Order decides which message of a slot is the newest, and which message with a deduplication id is the first.
 */
import type { NewMessage } from "../broker.ts";

/** The commands for the messages of one batch that have deduplication ids. */
export class BatchOrder {
  readonly #first: Promise<unknown>;
  readonly #bySlot = new Map<string, Promise<unknown>>();
  readonly #byKey = new Map<string | undefined, Promise<unknown>>();

  /** `first` is the command with the batch's other messages, which may have slots too. */
  constructor(first: Promise<unknown>) {
    this.#first = first;
  }

  /** Starts a message's command once the earlier ones with its slot or its deduplication id have succeeded. */
  run<T>({ job, deduplicationId }: NewMessage, start: () => Promise<T>): Promise<T> {
    const slot = job?.slot ?? "";
    const ofSlot = slot === "" ? undefined : (this.#bySlot.get(slot) ?? this.#first);
    const earlier = [ofSlot, this.#byKey.get(deduplicationId)].filter((each) => each !== undefined);
    const result = earlier.length === 0 ? start() : Promise.all(earlier).then(start);
    this.#bySlot.set(slot, result);
    this.#byKey.set(deduplicationId, result);
    return result;
  }
}

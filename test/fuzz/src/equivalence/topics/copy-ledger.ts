/**
 * Predicts the copies that each queue of a topic program must have. One node and a cluster could lose or repeat a copy
 * in the same way, so comparing them does not show that each matching subscription gets exactly one.
 */
import { FILTERS, type Publication, type Settings } from "./publications.ts";

/** A message that a queue must have. */
export interface Copy {
  /** The label of the published message, followed by `+envelope` if it has one. */
  readonly label: string;
  readonly groupId: string | undefined;
}

interface Subscription {
  readonly topic: string;
  readonly queue: string;
  settings: Settings;
  hasEnded: boolean;
  readonly backlog: (Copy & { readonly expires: boolean })[];
}

/** Records the calls that have succeeded on one deployment. */
export class CopyLedger {
  /** The messages of each existing queue, in the order of their arrival. */
  readonly queues: Map<string, Copy[]> = new Map();
  readonly fullQueues: Set<string> = new Set();
  readonly #publishedIds = new Set<string>();
  #subscriptions: Subscription[] = [];

  /** Returns the settings of a subscription, or undefined if there is none. */
  settingsOf(topic: string, queue: string): Settings | undefined {
    return this.#select(topic, queue)[0]?.settings;
  }

  subscribe(topic: string, queue: string, settings: Settings): void {
    const [existing] = this.#select(topic, queue);
    if (existing !== undefined) existing.settings = settings;
    else this.#subscriptions.push({ topic, queue, settings, hasEnded: false, backlog: [] });
  }

  /** Ends the subscription of one queue, or all subscriptions of the topic. */
  unsubscribe(topic: string, queue?: string): void {
    for (const subscription of this.#select(topic, queue)) subscription.hasEnded = true;
  }

  /** Empties a backlog, and returns its former length. */
  discard(topic: string, queue: string): number {
    return this.#select(topic, queue).flatMap(({ backlog }) => backlog.splice(0)).length;
  }

  /** Records a confirmed publish. A message with a key is a duplicate if it got the id of an earlier one. */
  publish(topic: string, publication: Publication, messageId = ""): void {
    const { label, groupId, key } = publication;
    if (key !== undefined && this.#publishedIds.has(messageId)) return;
    this.#publishedIds.add(messageId);
    for (const { settings, backlog } of this.#select(topic)) {
      if (settings.filter !== undefined && !FILTERS[settings.filter].matches(publication)) continue;
      backlog.push({
        label: settings.envelope === true ? `${label}+envelope` : label,
        groupId,
        expires: publication.ttlMs !== undefined,
      });
    }
    this.deliver();
  }

  /** Delivers, dead-letters or drops each backlog that no longer waits for a full queue. Returns true if any moved. */
  deliver(): boolean {
    let hasMoved = false;
    for (const { queue, settings, hasEnded, backlog } of this.#subscriptions) {
      const isFull = this.fullQueues.has(queue);
      if (backlog.length === 0 || (isFull && !hasEnded)) continue;
      const target = isFull || !this.queues.has(queue) ? settings.deadLetterQueue : queue;
      // A time to live ends before the next step, and does not apply to a dead letter.
      const copies = backlog.splice(0).filter(({ expires }) => !expires || target !== queue);
      this.queues.get(target ?? "")?.push(...copies);
      hasMoved = true;
    }
    this.#subscriptions = this.#subscriptions.filter(({ hasEnded }) => !hasEnded);
    return hasMoved;
  }

  #select(topic: string, queue?: string): Subscription[] {
    return this.#subscriptions.filter(
      (each) => each.topic === topic && each.queue === (queue ?? each.queue),
    );
  }
}

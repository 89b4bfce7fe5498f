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
  /** Whether the native API has made or renewed it. */
  keepsCopies: boolean;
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

  /** Whether a subscription has this dead-letter queue, so that the native API refuses to delete it. */
  isDeadLetterQueue(queue: string): boolean {
    return this.#subscriptions.some(
      ({ settings, hasEnded }) => settings.deadLetterQueue === queue && !hasEnded,
    );
  }

  subscribe(topic: string, queue: string, settings: Settings, isNative = false): void {
    const [existing] = this.#select(topic, queue);
    const changes = { settings, keepsCopies: isNative || existing?.keepsCopies === true };
    if (existing !== undefined) Object.assign(existing, changes);
    else this.#subscriptions.push({ topic, queue, hasEnded: false, backlog: [], ...changes });
  }

  /** Ends the subscription of one queue, or all subscriptions of the topic. */
  unsubscribe(topic: string, queue?: string): void {
    for (const subscription of this.#select(topic, queue)) subscription.hasEnded = true;
  }

  /** Empties the backlogs of a queue, including those of ended subscriptions, and returns their former length. */
  discard(topic: string, queue: string): number {
    return this.#subscriptions
      .filter((each) => each.topic === topic && each.queue === queue)
      .flatMap(({ backlog }) => backlog.splice(0)).length;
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

  /** Delivers, dead-letters or drops each backlog that need not wait any longer. Returns true if any moved. */
  deliver(): boolean {
    let hasMoved = false;
    for (const { queue, settings, hasEnded, keepsCopies, backlog } of this.#subscriptions) {
      if (backlog.length === 0 || this.fullQueues.has(queue)) continue;
      const target = this.queues.has(queue) ? queue : settings.deadLetterQueue;
      if (keepsCopies && !hasEnded && !this.queues.has(target ?? "")) continue;
      // A time to live ends before the next step, and does not apply to a dead letter.
      const copies = backlog.splice(0).filter(({ expires }) => !expires || target !== queue);
      this.queues.get(target ?? "")?.push(...copies);
      hasMoved = true;
    }
    this.#subscriptions = this.#subscriptions.filter(
      ({ hasEnded, backlog }) => !hasEnded || backlog.length > 0,
    );
    return hasMoved;
  }

  #select(topic: string, queue?: string): Subscription[] {
    return this.#subscriptions.filter(
      (each) => each.topic === topic && each.queue === (queue ?? each.queue) && !each.hasEnded,
    );
  }
}

/**
 * A KQueuey queue as the source of a move. It is read without receives, so delays and limits do not apply.
 *
 * The queue is paused first. Unlike a lease, a pause outlasts a crash of the mover, so a message that the target has
 * stored never runs in the source too. The mover reads the queue in *passes* from its oldest to its newest message.
 * Once a pass has skipped a message of a FIFO group, it skips the rest of that group.
 */
import type { ExportedMessage, ExportedPage, ListedGroup } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { type ClusterQueue, listPausedGroups } from "./cluster-queue.ts";
import { keyOf, type MovedMessage, timesOf } from "./message.ts";
import { QueueLock } from "./queue-lock.ts";
import {
  describeCounts,
  type QueueTraits,
  type ReadOptions,
  type Remainder,
  type SideDeps,
  type Source,
} from "./sides.ts";

/** A pass ends early once it has skipped this many FIFO groups, which bounds its memory. */
const SKIPPED_GROUPS_MAX = 200_000;

/** A page that was read ahead is read again after this time, because the queue may have changed. */
const PAGE_AGE_MS_MAX = 1_000;

/** A page, and the Unix time from which its delays count. */
interface TimedPage extends ExportedPage {
  readonly readAtMs: number;
}

/** The state of one pass. */
class Pass {
  /** The cursor, which is undefined after the last page. */
  after: string | undefined = "";
  /** The page at the cursor, which is read while the target stores the previous one. A failed read is repeated. */
  ahead: Promise<TimedPage | undefined> | undefined;
  readonly skippedGroups = new Set<string | undefined>();
  /** Whether the pass has left a message that can be moved later. */
  hasSkipped = false;
  /** The messages that can never be moved. */
  lost = 0;
  expired = 0;
  declined = 0;
}

/** Takes the messages of a KQueuey queue. */
export class QueueSource implements Source {
  readonly identity: string;
  readonly urls: readonly string[];
  readonly traits: QueueTraits;
  readonly #queue: ClusterQueue;
  readonly #deps: SideDeps;
  readonly #lock: QueueLock;
  /** The handles of the messages that the target has declined, and its last reason. */
  readonly #declined = new Set<string>();
  #declineReason = "";
  #hasPaused = false;
  #pass = new Pass();
  #lastPass = new Pass();

  constructor(queue: ClusterQueue, deps: SideDeps) {
    this.identity = queue.identity;
    this.urls = queue.urls;
    this.traits = queue.traits;
    this.#queue = queue;
    this.#deps = deps;
    this.#lock = new QueueLock({ client: queue.client, name: queue.name }, deps);
  }

  pausedGroups(): Promise<readonly ListedGroup[]> {
    return listPausedGroups(this.#queue);
  }

  async *scan(): AsyncIterable<readonly MovedMessage[]> {
    const { client, name } = this.#queue;
    let after: string | undefined;
    do {
      const page = await client.exportMessages(name, { after });
      yield this.#convert(
        page.messages.filter(({ obstacle }) => obstacle !== "lost" && obstacle !== "expired"),
        Date.now(),
      );
      after = page.nextAfter;
    } while (after !== undefined);
  }

  async remainder(): Promise<Remainder> {
    const { client, name } = this.#queue;
    const { available, inFlight, delayed, jobs, topics, attributes, pausedAtMs } =
      await client.describeQueue(name);
    const { hasSkipped, lost, expired, declined } = this.#lastPass;
    const copies = topics?.waiting.count ?? 0;
    const messages = available + inFlight + delayed + copies;
    // The statistics need every queue of the cluster, and the move does not depend on them.
    const stats =
      attributes.deadLetter &&
      (await client.listQueueStats({ queues: [name], timeoutMs: 2_000 }).catch(() => undefined));
    const deadLetters = stats?.queues[0]?.deadLetters ?? 0;
    const schedules = jobs?.schedules ?? 0;
    const subscriptions = topics?.subscriptions ?? 0;
    const isFinal = messages === 0 || (!hasSkipped && messages <= lost + expired + declined);
    const parts = describeCounts({
      ...(isFinal && messages > 0
        ? {
            "with a lost body": lost,
            "expiring before the next attempt": expired,
            [this.#declineReason]: declined,
          }
        : { available, "in flight": inFlight, delayed, "in topics": copies }),
      [deadLetters === 1 ? "dead letter" : "dead letters"]: deadLetters,
      [schedules === 1 ? "schedule" : "schedules"]: schedules,
      [subscriptions === 1 ? "subscription" : "subscriptions"]: subscriptions,
    });
    return { messages, isFinal, parts, hasDelays: delayed > 0, isPaused: pausedAtMs !== undefined };
  }

  async start(): Promise<void> {
    const { client, name } = this.#queue;
    // This proves the right to remove messages before any of them is copied.
    await client.removeMessages(name, []);
    await this.#lock.acquire();
    try {
      // A queue that is already paused can be moved without the right to manage it.
      if (await this.#isPaused()) return;
      this.#hasPaused = (await client.pauseQueue(name)).changed;
    } catch (error) {
      await this.#lock.release();
      throw error;
    }
    this.#deps.notify(`${name} is paused during the move`);
  }

  async read({ limit, onlyDue }: ReadOptions): Promise<readonly MovedMessage[]> {
    const { name } = this.#queue;
    const pass = this.#pass;
    while (pass.after !== undefined && pass.skippedGroups.size < SKIPPED_GROUPS_MAX) {
      const ahead = await pass.ahead;
      pass.ahead = undefined;
      const isUsable =
        ahead !== undefined &&
        ahead.messages.length <= limit &&
        Date.now() - ahead.readAtMs < PAGE_AGE_MS_MAX;
      const page = isUsable ? ahead : await this.#readPage(pass.after, limit);
      if (await this.#lock.isLost()) throw takenOverError(name);
      if (!page.isPaused) {
        if (!(await this.#isPaused())) throw resumedError(name);
        // A receive from before the pause is still being applied.
        pass.hasSkipped = true;
        break;
      }
      pass.after = page.nextAfter;
      if (pass.after !== undefined)
        pass.ahead = this.#readPage(pass.after, limit).catch(() => undefined);
      const taken = page.messages.filter((each) => this.#takes(each, onlyDue));
      if (taken.length > 0) return this.#convert(taken, page.readAtMs);
    }
    this.#lastPass = pass;
    this.#pass = new Pass();
    return [];
  }

  remove(stored: readonly MovedMessage[]): Promise<void> {
    const handles = stored.map(({ handle }) => handle);
    return this.#queue.client.removeMessages(this.#queue.name, handles);
  }

  removeSome(stored: readonly MovedMessage[]): Promise<void> {
    return this.remove(stored);
  }

  leave({ handle, label }: MovedMessage, reason: string): void {
    if (this.#declined.size === 0)
      this.#deps.notify(
        `${label} stays in ${this.#queue.name}, because it is ${reason}: cancel one of the two, and repeat the move`,
      );
    this.#declined.add(handle);
    this.#declineReason = reason;
    this.#pass.declined += 1;
  }

  async stop(isSettled: boolean): Promise<void> {
    // The move that has taken the lock over depends on the pause.
    if (!(await this.#lock.isLost())) await this.#endPause(isSettled);
    await this.#lock.release();
  }

  async #endPause(isSettled: boolean): Promise<void> {
    const { client, name, resumeCommand } = this.#queue;
    if (!isSettled) {
      this.#deps.notify(
        `${name} stays paused, because the target may have some of its messages. Repeat the move, and then run: ${resumeCommand}`,
      );
      return;
    }
    // A failure here must not hide the outcome of the move.
    const check = this.#hasPaused ? client.resumeQueue(name).then(() => false) : this.#isPaused();
    if (await check.catch(() => true))
      this.#deps.notify(`${name} is still paused. To use it again, run: ${resumeCommand}`);
  }

  /** Returns whether the current pass takes a message, and otherwise records why it does not. */
  #takes({ handle, obstacle, message }: ExportedMessage, onlyDue: boolean): boolean {
    const pass = this.#pass;
    if (obstacle === "lost" || obstacle === "expired") {
      pass[obstacle] += 1;
      return false;
    }
    if (this.#declined.has(handle)) {
      pass.declined += 1;
      return false;
    }
    // The mover refuses such a message. It would wait forever, because the queue is paused.
    if (roleOf(obstacle) !== undefined) return true;
    const mustWait = obstacle !== undefined || (onlyDue && message.delayMs > 0);
    if (!mustWait && !pass.skippedGroups.has(message.groupId)) return true;
    pass.hasSkipped = true;
    if (this.traits.isFifo) pass.skippedGroups.add(message.groupId);
    return false;
  }

  async #readPage(after: string, limit: number): Promise<TimedPage> {
    const page = await this.#queue.client.exportMessages(this.#queue.name, { after, limit });
    return { readAtMs: Date.now(), ...page };
  }

  #convert(messages: readonly ExportedMessage[], readAtMs: number): MovedMessage[] {
    const { name, traits } = this.#queue;
    return messages.map(({ id, handle, obstacle, message, key, failure, order }) => {
      const { delayMs, ttlMs, ...content } = message;
      return {
        label: `message ${id}`,
        key: keyOf(id, name),
        originalKey: key,
        failure,
        order: content.slot === undefined ? undefined : order,
        handle,
        isFifo: traits.isFifo,
        fanInRole: roleOf(obstacle),
        content,
        ...timesOf(delayMs, ttlMs, readAtMs),
      };
    });
  }

  async #isPaused(): Promise<boolean> {
    return (await this.#queue.client.describeQueue(this.#queue.name)).pausedAtMs !== undefined;
  }
}

function roleOf(obstacle: string | undefined): MovedMessage["fanInRole"] {
  return obstacle === "parent" || obstacle === "child" ? obstacle : undefined;
}

function takenOverError(queue: string): KQueueyError {
  const text = `the move has stopped, because another move from ${queue} has taken over: let that one finish`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function resumedError(queue: string): KQueueyError {
  const text = `the move has stopped, because ${queue} was resumed and its messages could run on both sides: run the command again`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}

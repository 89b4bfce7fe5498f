/**
 * Checks that every successfully sent message ends in exactly one state: available, delayed, in flight, deleted by a
 * consumer, expired, purged (or deleted with its queue) or dead-lettered. Each replica must also retain exactly the
 * bodies of the messages that are still queued in the reference model.
 */

import type { QueueMachine } from "@kqueuey/queue";
import type { Auditor } from "../auditor/auditor.ts";
import type { Message } from "../auditor/model.ts";
import type { NodeView } from "../cluster/observer.ts";
import type { MessageId } from "../history/event.ts";
import { messagesOf, repeats, type SendRecord } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** After these fates, another record has the same id. */
const CONTINUING_FATES: ReadonlySet<Message["fate"]> = new Set([
  "dead-lettered",
  "moved",
  "overwritten",
]);

/** Accounts for every acknowledged message at the end of a run. */
export class MessageFate implements Checker {
  readonly name = "message-fate";
  readonly promise = "an acknowledged message ends in exactly one state";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const records = this.#recordsById();
    const messages = messagesOf(end.history);
    for (const message of messages.values()) {
      for (const send of message.sends) {
        const { outcome, messageId, completedAt } = send;
        if (outcome !== "acknowledged" || messageId === undefined) continue;
        const stored = records.get(messageId) ?? [];
        if (stored.length === 0) {
          this.#violations.report(
            `${message.body}: acknowledged at ${completedAt}, but not in the log`,
          );
          continue;
        }
        const isOther = ({ body }: Message): boolean =>
          body !== message.body && !isDuplicate(send, messages.get(body)?.sends ?? []);
        if (stored.some(isOther)) {
          this.#violations.report(
            `${message.body}: acknowledged with the id of ${stored[0]?.body}`,
          );
        }
      }
    }
    for (const { body, queue, fate } of this.#auditor.rules.messages) {
      if (fate === "retired")
        this.#violations.report(`${body}: lost with partition ${queue.id} of ${queue.name}`);
    }
    this.#checkRecords(records);
    for (const node of end.nodes) this.#checkBodies(node);
  }

  /** Maps each message id to its record in every queue that has held it. */
  #recordsById(): Map<MessageId, Message[]> {
    const records = new Map<MessageId, Message[]>();
    for (const message of this.#auditor.rules.messages) {
      const stored = records.get(message.id);
      if (stored === undefined) records.set(message.id, [message]);
      else stored.push(message);
    }
    return records;
  }

  #checkRecords(records: ReadonlyMap<MessageId, readonly Message[]>): void {
    for (const stored of records.values()) {
      // One group's model cannot account for a message that crosses groups. `cross-group-messages` follows it.
      if (stored.some((each) => each.isFromOtherGroup || each.departures.length > 0)) continue;
      const here = stored.filter(({ fate }) => !CONTINUING_FATES.has(fate));
      if (here.length === 1) continue;
      const where = stored.map((each) => `${each.queue.name}: ${each.fate ?? each.state}`);
      this.#violations.report(`${stored[0]?.body}: ${where.join(", ")}`);
    }
  }

  #checkBodies({ id, replica }: NodeView): void {
    const { machine } = replica;
    if (machine.appliedIndex !== this.#auditor.index) return;
    for (const what of bodyDifferences(this.#auditor, machine))
      this.#violations.report(`node ${id} ${what}`);
  }
}

/** Describes each entry to which a replica has more or fewer references than the model, at the same index. */
export function* bodyDifferences(auditor: Auditor, machine: QueueMachine): Iterable<string> {
  const live = new Map<number, number>();
  for (const topic of auditor.topics.all.values()) {
    for (const { publication } of topic.waiting)
      live.set(publication.index, (live.get(publication.index) ?? 0) + 1);
  }
  for (const queue of auditor.allQueues.values()) {
    for (const { entry } of queue.live.values()) live.set(entry, (live.get(entry) ?? 0) + 1);
  }
  machine.forEachLiveBody((entry, count) => {
    live.set(entry, (live.get(entry) ?? 0) - count);
  });
  // An entry keeps its released bodies while a history waits for an excerpt from it. `history` checks those pins.
  const { batches } = machine.history.pendingBodies();
  const pinned = new Set<number>(batches.flatMap(({ refs }) => refs.map(({ entry }) => entry)));
  for (const [entry, missing] of live) {
    if (missing === 0 || (missing < 0 && pinned.has(entry))) continue;
    yield `has ${-missing} more live bodies in entry ${entry} than the model`;
  }
}

/** Whether the send is a duplicate of one of the others. */
function isDuplicate(send: SendRecord, others: readonly SendRecord[]): boolean {
  return others.some((other) => repeats(send, other));
}

/**
 * Delivers the follow-up messages that have a deduplication key for a standard queue. Each becomes an ordinary send,
 * and leaves the outbox once that send has succeeded. The key makes the send safe to repeat after any failure.
 * After an outage of a day the key has ended, so the send of such an old message asks for the ended records too.
 * A message for a standard topic becomes a publish in the same way.
 *
 * These sends take turns with the shipments of their lane. shipment-plan.ts decides which messages may pass others.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import {
  encodeKeyedFollowUp,
  encodeRecall,
  KEY_BYTES,
  KEY_WINDOW_MS,
  keyReleaseOf,
  type Lane,
  type OutboxMessage,
  type Partition,
  type QueueId,
  type StoredMessage,
} from "@kqueuey/queue";
import { LOST_BODY, type StoreFailure } from "@kqueuey/storage";
import type { CommandRequest } from "../api/engine-request.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import type { CourierSteps } from "./courier-steps.ts";
import type { DroppedDuplicates } from "./dropped-duplicates.ts";
import type { TopicFollowUps } from "./topic-follow-ups.ts";

/** The collaborators of {@link KeyedSender}. */
interface KeyedSenderDeps extends CourierSteps {
  readonly node: {
    readonly readResponseBodies: BudgetedRead;
    released(records: readonly Uint8Array[]): void;
    later(task: () => void): void;
    metadata(): { readonly level: number } | undefined;
  };
  readonly duplicates: DroppedDuplicates;
  readonly followUps: TopicFollowUps;
  partitionsOf(queue: number): readonly Partition[] | undefined;
  /** Delays the next attempt to reach a queue. */
  pause(queue: number): void;
  failed(failure: StoreFailure): void;
}

/** What the sends from one lane share. */
interface Route extends Pick<CommandRequest, "agesAtMs"> {
  /** The Raft group of the target. */
  readonly group: GroupId;
}

/** The send of one message. */
interface Send extends Route {
  readonly target: number;
  readonly command: Uint8Array;
  /** How long the message has been in transit. */
  readonly ageMs: number;
}

/** Gets the message that has the key now, or undefined if the send has failed. */
type OnSent = (stored: StoredMessage | undefined) => void;

/** Below this feature level, a node may be unable to decode a request that is marked as a transfer. */
const TRANSFER_MARK_LEVEL = 7;
const NO_CALL = new Uint8Array(KEY_BYTES);

/** The keyed sends of one period of leadership. */
export class KeyedSender {
  readonly #deps: KeyedSenderDeps;
  readonly #busy = new Set<Lane>();

  constructor(deps: KeyedSenderDeps) {
    this.#deps = deps;
  }

  /** Whether messages of the lane are being sent. Nothing else may take messages from the lane meanwhile. */
  isBusy(lane: Lane): boolean {
    return this.#busy.has(lane);
  }

  /** Sends messages of a lane. */
  start(lane: Lane, route: Route, planned: readonly OutboxMessage[]): void {
    const { node, followUps } = this.#deps;
    const messages = followUps.limit(planned);
    this.#busy.add(lane);
    const read = {
      messages,
      positionOf: (message: OutboxMessage) => messages.indexOf(message),
      isStopped: () => this.#deps.isStopped(),
      send: (records: readonly Uint8Array[]) => this.#sendAll(lane, route, messages, records),
    };
    node.readResponseBodies(
      messages,
      (result) => {
        // Encode at once, because the records share memory with the log.
        const records = result.ok ? result.value : [];
        followUps.filter({ records, ...read });
        node.later(() => {
          if (result.ok) node.released(result.value);
          else this.#deps.failed(result.failure);
        });
      },
      { isObsolete: () => this.#deps.isStopped(), dropped: () => this.#busy.delete(lane) },
    );
  }

  #sendAll(
    lane: Lane,
    route: Route,
    messages: readonly OutboxMessage[],
    records: readonly Uint8Array[],
  ): void {
    const delivered: OutboxMessage[] = [];
    const level = this.#deps.node.metadata()?.level;
    let left = messages.length;
    for (const [position, message] of messages.entries()) {
      const { envelope, target } = message;
      const record = records[position] ?? LOST_BODY;
      const onSent: OnSent = (stored) => {
        if (stored !== undefined) {
          delivered.push(message);
          this.#deps.duplicates.replaceId(message, stored);
        }
        left -= 1;
        if (left > 0) return;
        if (delivered.length < messages.length) this.#deps.pause(target);
        this.#remove(lane, delivered);
      };
      if (record === LOST_BODY) onSent(undefined);
      else if (this.#deps.followUps.isForTopic(message))
        this.#publish(route.group, message, record, onSent);
      else
        this.#send(
          {
            target,
            command: encodeKeyedFollowUp(envelope, record, level),
            ageMs: envelope.ageMs,
            ...route,
          },
          onSent,
        );
    }
  }

  /** A publish cannot be cancelled, so its key is never reused. */
  #publish(group: GroupId, message: OutboxMessage, record: Uint8Array, done: OnSent): void {
    const command = this.#deps.followUps.encodeKeyed(message, record);
    const { target, envelope } = message;
    if (command === undefined) done(undefined);
    else this.#send({ group, target, command, ageMs: envelope.ageMs }, done, false);
  }

  #send(send: Send, done: OnSent, mayReuseKey = true): void {
    const isTransfer = (this.#deps.node.metadata()?.level ?? 0) >= TRANSFER_MARK_LEVEL;
    const { group, command, agesAtMs } = send;
    const mayBeRetry = send.ageMs >= KEY_WINDOW_MS;
    const request = { kind: "command", command, isTransfer, mayBeRetry, agesAtMs } as const;
    this.#deps.call(group, request, (reply) => {
      const sent =
        reply.kind === "outcome" && reply.outcome.kind === "sent" ? reply.outcome : undefined;
      const stored =
        reply.kind === "sentEach"
          ? reply.messages[0]
          : sent && { queueId: sent.queueId, sequence: sent.firstSequence };
      const occupant =
        reply.kind === "sentEach" ? reply.messages[0]?.original : sent?.occupants?.[0];
      if (stored === undefined || sent?.replayed === false || !mayReuseKey)
        done(occupant ?? stored);
      else this.#reuseKey(send, stored.queueId, occupant ?? stored, done);
    });
  }

  /** Repeats a send if the message that had its key was cancelled. */
  #reuseKey(send: Send, holder: QueueId, original: StoredMessage, done: OnSent): void {
    const deps = this.#deps;
    const partition = deps.partitionsOf(send.target)?.find(({ queueId }) => queueId === holder);
    const { group } = partition ?? send;
    const query = { kind: "cancelled", among: [original], callHash: NO_CALL } as const;
    deps.call(group, { kind: "inspect", query }, (reply) => {
      if (reply.kind !== "inspected" || reply.result.kind !== "results") done(undefined);
      else if (reply.result.messages.length === 0) done(original);
      else
        deps.call(
          group,
          { kind: "command", command: keyReleaseOf(holder, original) },
          (released) => {
            if (released.kind === "outcome" && released.outcome.kind === "sent")
              this.#send(send, done, false);
            else done(undefined);
          },
        );
    });
  }

  #remove(lane: Lane, items: readonly OutboxMessage[]): void {
    if (items.length === 0) {
      this.#busy.delete(lane);
      return;
    }
    const writer = new ByteWriter();
    encodeRecall(writer, { reason: "discarded", items });
    this.#deps.proposeStep(writer.take(), items.length, () => this.#busy.delete(lane));
  }
}

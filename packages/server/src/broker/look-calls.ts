/**
 * Implements the read-only calls. It queries the group's leader and converts internal ids and cluster times into names
 * and durations.
 */
import type { GroupId, MonotonicMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { PeekOrder } from "@kqueuey/queue";
import { messageId, messageIdBytes, readBodyRecord } from "@kqueuey/queue";
import {
  FIGURE_SORTS,
  type LookAnswer,
  type LookQuestion,
  type SeenMessage,
  type SeenQueue,
} from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import { callEngine, queueNotFound, unexpected } from "./calls.ts";
import { CATALOGUE, type QueuePlace } from "./directory.ts";
import { explainBy } from "./explanation.ts";
import type {
  Explanation,
  FiguresPage,
  FiguresQuery,
  Looking,
  PeekedMessage,
  PeekedPage,
  PeekedState,
  PeekQuery,
  QueueFigures,
} from "./inspect-api.ts";
import type { Pausing } from "./pausing.ts";
import type { QueueCalls } from "./queue-calls.ts";

const ORDERS: Readonly<Record<PeekedState, PeekOrder>> = {
  next: "next",
  ready: "ready",
  delayed: "delayed",
  in_flight: "in-flight",
  all: "all",
  dead_letters: "all",
};
const NOTHING: Uint8Array = new Uint8Array(0);

type Answer<Kind extends LookAnswer["kind"]> = Extract<LookAnswer, { kind: Kind }>;

/** The clocks that `Inspector` reads. */
export interface LookPorts {
  monotonicMs(): MonotonicMs;
  wallMs(): number;
}

/** Serves peek, explain and queue statistics. */
export class LookCalls implements Looking {
  readonly #calls: QueueCalls;
  readonly #pausing: Pausing;
  readonly #ports: LookPorts;

  constructor(calls: QueueCalls, pausing: Pausing, ports: LookPorts) {
    this.#calls = calls;
    this.#pausing = pausing;
    this.#ports = ports;
  }

  async peekMessages(context: CallContext, queue: string, query: PeekQuery): Promise<PeekedPage> {
    const { state, ...rest } = query;
    const from = state === "dead_letters" ? await this.#lettersOf(context, queue) : queue;
    return this.#calls.onQueue(context, from, async (place) => {
      const { queueId } = place;
      const question = { kind: "peek", queueId, order: ORDERS[state], ...rest } as const;
      const answer = await this.#ask(context, place, question);
      if (answer.kind !== "peeked") throw wrongAnswer(answer, from);
      const messages = await Promise.all(
        answer.messages.map((seen) => this.#shown(context, place, seen)),
      );
      return { messages, nextAfter: answer.nextAfter, queue: from };
    });
  }

  explainMessage(context: CallContext, queue: string, id: string): Promise<Explanation> {
    const bytes = messageIdBytes(id);
    if (bytes === undefined) {
      const text = `"${id.slice(0, 100)}" is no message id: it must be a UUID, as send and peek tell it`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    return this.#calls.onQueue(context, queue, async (place) => {
      const { queueId, group } = place;
      const question = { kind: "explain", queueId, id: bytes } as const;
      const answer = await this.#ask(context, place, question);
      if (answer.kind !== "explained") throw wrongAnswer(answer, queue);
      const { message: seen, blocker, waiting, askedAgoMs } = answer;
      const { deadLetterQueue: letters, ...why } = answer.why;
      const pausedAtMs = this.#pausing.pausedAtMs(queueId);
      return explainBy({
        ...why,
        message: seen && (await this.#shown(context, place, seen)),
        blocker: blocker && this.#named(group, blocker),
        deadLetterQueue:
          letters &&
          (await this.#calls.directory.nameAtLeader({ group, queueId: letters }, context.signal)),
        pausedForMs: pausedAtMs && this.#ports.wallMs() - pausedAtMs,
        waiting,
        askedAgoMs,
      });
    });
  }

  async listQueueFigures(context: CallContext, query: FiguresQuery): Promise<FiguresPage> {
    const sort = FIGURE_SORTS.find((each) => each === query.sort);
    if (sort === undefined) {
      const text = `sort is "${query.sort}"; it must be one of ${FIGURE_SORTS.join(", ")}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const question = { ...query, kind: "figures", sort, names: query.queues } as const;
    const answer = await this.#ask(context, { group: CATALOGUE }, question);
    if (answer.kind !== "figures") throw wrongAnswer(answer, "");
    const nowMs = this.#clusterNow(CATALOGUE) ?? 0;
    const figuresOf = (
      seen: Omit<SeenQueue, "id" | "name" | "deadLetterQueue">,
    ): Omit<QueueFigures, "queue"> => ({
      available: seen.available,
      inFlight: seen.inFlight,
      delayed: seen.delayed,
      oldestMs:
        seen.oldestSecond === undefined ? 0 : Math.max(0, nowMs - seen.oldestSecond * 1_000),
      sentPerSecond: seen.sent / 1_000,
      receivedPerSecond: seen.received / 1_000,
      deletedPerSecond: seen.deleted / 1_000,
      receivesWaiting: seen.waiting,
      isPaused: false,
    });
    return {
      queues: answer.queues.map((seen) => ({
        queue: seen.name,
        ...figuresOf(seen),
        isPaused: this.#pausing.pausedAtMs(seen.id) !== undefined,
        deadLetterQueue:
          seen.deadLetterQueue === 0
            ? undefined
            : this.#calls.directory.nameOf(seen.deadLetterQueue),
      })),
      total: { queue: "", ...figuresOf(answer.total) },
      found: answer.found,
      queueCount: answer.queueCount,
    };
  }

  async #ask(
    context: CallContext,
    { group }: Pick<QueuePlace, "group">,
    question: LookQuestion,
  ): Promise<LookAnswer> {
    const request = { kind: "look", question, caller: context.signal } as const;
    const reply = await callEngine(this.#calls.engine, group, request);
    if (reply.kind !== "looked") throw unexpected(reply);
    return reply.answer;
  }

  /** Returns the name of the queue's dead-letter queue. */
  #lettersOf(context: CallContext, queue: string): Promise<string> {
    return this.#calls.onQueue(context, queue, async (place) => {
      const { directory } = this.#calls;
      const { deadLetter } = await directory.attributesAtLeader(queue, place, context.signal);
      const name = deadLetter && (await directory.nameAtLeader(deadLetter, context.signal));
      if (name !== undefined) return name;
      const text = `queue ${queue} has no dead-letter queue: messages that fail come again until retention is over`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    });
  }

  async #shown(
    context: CallContext,
    { group }: QueuePlace,
    { view, record, bodyLength }: SeenMessage,
  ): Promise<PeekedMessage> {
    const read = record === undefined ? undefined : readBodyRecord(record);
    const { directory } = this.#calls;
    const source = view.sourceQueue;
    return {
      ...this.#named(group, view),
      sequence: view.sequence,
      body: read?.body ?? NOTHING,
      bodyLength,
      attributes: read?.attributes ?? [],
      traceHeader: read?.traceHeader,
      sender: read?.sender ?? "",
      sentAtMs: read?.sentAtMs ?? 0,
      firstReceivedAtMs: view.receiveCount === 0 ? undefined : view.firstReceivedMs,
      receiveCount: view.receiveCount,
      groupId: read?.groupId,
      deduplicationId: read?.deduplicationId,
      deadLetterSource:
        source && (await directory.nameAtLeader({ group, queueId: source }, context.signal)),
      isLost: read === undefined,
      lastFailure: view.failure === "" ? undefined : view.failure,
    };
  }

  /** Returns a message's id, its state and the time left in that state. */
  #named(
    group: GroupId,
    view: SeenMessage["view"],
  ): Pick<PeekedMessage, "messageId" | "state" | "remainingMs"> {
    const { bytes: secret } = this.#calls.secret.get();
    const nowMs = this.#clusterNow(group);
    const { untilMs, state } = view;
    return {
      messageId: messageId(secret, view.originQueue, view.originSequence),
      state: state === "in-flight" ? "in_flight" : state,
      remainingMs:
        untilMs === undefined || nowMs === undefined ? undefined : Math.max(0, untilMs - nowMs),
    };
  }

  #clusterNow(group: GroupId): number | undefined {
    return this.#calls.engine.clusterNow(group, this.#ports.monotonicMs());
  }
}

function wrongAnswer(answer: Answer<LookAnswer["kind"]>, queue: string): KQueueyError {
  if (answer.kind === "no-queue") return queueNotFound(queue);
  return new KQueueyError("INTERNAL", `a look was answered with "${answer.kind}"`);
}

/** The read-only inspection calls: peek at messages, explain a message and list queue statistics. */
import { create } from "@bufbuild/protobuf";
import {
  ExplainMessageRequestSchema,
  ExplainMessageResponseSchema,
  type QueueFigures as FiguresMessage,
  ListQueueFiguresRequestSchema,
  ListQueueFiguresResponseSchema,
  type PeekedMessage as PeekedMessageMessage,
  PeekMessagesRequestSchema,
  PeekMessagesResponseSchema,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { Admin } from "./admin.ts";
import {
  CALL,
  checkOptions,
  checkQueueName,
  isText,
  oneOf,
  type RulesOf,
  whole,
  wrong,
} from "./arguments.ts";
import type {
  Explanation,
  ListQueueFiguresOptions,
  PeekedMessage,
  PeekedPage,
  PeekOptions,
  QueueFigures,
  QueueFiguresPage,
} from "./look-types.ts";
import type { CallOptions } from "./types.ts";

const PEEK: RulesOf<PeekOptions> = {
  ...CALL,
  state: oneOf("next", "ready", "delayed", "in_flight", "all", "dead_letters"),
  after: whole({ min: 0, max: Number.MAX_SAFE_INTEGER }),
  limit: whole(RELAXED_LIMITS.peekMessages),
  bodyBytes: whole(RELAXED_LIMITS.peekBodyBytes),
};
const FIGURES: RulesOf<ListQueueFiguresOptions> = {
  ...CALL,
  search: isText,
  queues: (names) => (Array.isArray(names) ? undefined : 'a list of names, such as ["orders"]'),
  sort: oneOf("name", "available", "in_flight", "delayed", "oldest", "sent", "received", "deleted"),
  descending: oneOf(true, false),
  offset: whole({ min: 0, max: 2 ** 32 - 1 }),
  limit: whole(RELAXED_LIMITS.listLimit),
};

/** Implements the client's inspection calls, none of which leases a message. */
export class Looks {
  readonly #admin: Admin;

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  async peekMessages(name: string, options: PeekOptions): Promise<PeekedPage> {
    checkOptions("peekMessages", options, PEEK);
    const queue = checkQueueName(name);
    const { state = "next", after = 0, limit = 0, bodyBytes } = options;
    const request = create(PeekMessagesRequestSchema, {
      queue,
      state,
      after: BigInt(after),
      limit,
      ...(bodyBytes === undefined ? {} : { bodyBytes }),
    });
    const answer = await this.#admin.exchange(
      {
        method: "peekMessages",
        queue,
        mutates: false,
        request: [PeekMessagesRequestSchema, request],
        response: PeekMessagesResponseSchema,
      },
      options,
    );
    const { nextAfter } = answer;
    return {
      messages: answer.messages.map(peekedOf),
      nextAfter: nextAfter === undefined ? undefined : Number(nextAfter),
      queue: answer.queue,
    };
  }

  async explainMessage(
    name: string,
    messageId: string,
    options: CallOptions,
  ): Promise<Explanation> {
    checkOptions("explainMessage", options, CALL);
    const queue = checkQueueName(name);
    if (typeof messageId !== "string") {
      throw wrong("messageId", messageId, "a text: the id of a message that was sent");
    }
    const request = create(ExplainMessageRequestSchema, { queue, messageId });
    const answer = await this.#admin.exchange(
      {
        method: "explainMessage",
        queue,
        mutates: false,
        request: [ExplainMessageRequestSchema, request],
        response: ExplainMessageResponseSchema,
      },
      options,
    );
    const { text, reason, receiveCount, sequence, remainingMs } = answer;
    return {
      text,
      reason,
      receiveCount,
      sequence: sequence === undefined ? undefined : Number(sequence),
      remainingMs: remainingMs === undefined ? undefined : Number(remainingMs),
      blockedBy: answer.blockedBy,
      deadLetterQueue: answer.deadLetterQueue,
    };
  }

  async listQueueFigures(options: ListQueueFiguresOptions): Promise<QueueFiguresPage> {
    checkOptions("listQueueFigures", options, FIGURES);
    const { search = "", sort = "name", descending = false, offset = 0, limit = 0 } = options;
    const queues = (options.queues ?? []).map(checkQueueName);
    const request = { search, queues, sort, descending, offset, limit };
    const answer = await this.#admin.exchange(
      {
        method: "listQueueFigures",
        queue: "",
        mutates: false,
        request: [ListQueueFiguresRequestSchema, create(ListQueueFiguresRequestSchema, request)],
        response: ListQueueFiguresResponseSchema,
      },
      options,
    );
    return {
      queues: answer.queues.map((figures) => ({
        name: figures.queue,
        isPaused: figures.isPaused,
        deadLetterQueue: figures.deadLetterQueue,
        ...figuresOf(figures),
      })),
      found: answer.found,
      total: figuresOf(answer.total),
      queueCount: answer.queueCount,
    };
  }
}

function figuresOf(figures: FiguresMessage | undefined): QueueFigures {
  return {
    available: figures?.available ?? 0,
    inFlight: figures?.inFlight ?? 0,
    delayed: figures?.delayed ?? 0,
    oldestMs: Number(figures?.oldestMs ?? 0),
    sentPerSecond: figures?.sentPerSecond ?? 0,
    receivedPerSecond: figures?.receivedPerSecond ?? 0,
    deletedPerSecond: figures?.deletedPerSecond ?? 0,
    receivesWaiting: figures?.receivesWaiting ?? 0,
  };
}

const encoder = new TextEncoder();

function peekedOf(message: PeekedMessageMessage): PeekedMessage {
  const { messageId: id, body, firstReceivedAtMs, remainingMs } = message;
  const { state, bodyLength, traceHeader, sender, receiveCount } = message;
  const { groupId, deduplicationId, deadLetterSource, isLost, lastFailure } = message;
  return {
    id,
    sequence: Number(message.sequence),
    state,
    body: body.case === "text" ? encoder.encode(body.value) : (body.value ?? new Uint8Array(0)),
    text: body.case === "data" ? undefined : (body.value ?? ""),
    bodyLength,
    attributes: Object.fromEntries(
      message.attributes.map(({ name, value }) => [name, value.value ?? ""]),
    ),
    traceHeader,
    sender,
    sentAtMs: Number(message.sentAtMs),
    firstReceivedAtMs: firstReceivedAtMs === undefined ? undefined : Number(firstReceivedAtMs),
    receiveCount,
    remainingMs: remainingMs === undefined ? undefined : Number(remainingMs),
    groupId,
    deduplicationId,
    deadLetterSource,
    isLost,
    lastFailure,
  };
}

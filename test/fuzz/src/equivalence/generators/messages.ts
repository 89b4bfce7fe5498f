/** Generates the native calls that send, receive, acknowledge, extend and release messages. */
import { ok } from "node:assert";
import type {
  Message,
  ReceiptOutcome,
  ReceiveOptions,
  ReleaseOptions,
  Sent,
} from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, type Step, shrinkable, simplerLists, step, withoutOneOption } from "../step.ts";
import { anyMessage, plainMessage, simplerMessages } from "./arguments.ts";
import type { Generator, LabelledMessage } from "./choices.ts";
import { JOBS } from "./queue-roles.ts";

/** The metadata of a packed send's messages by position, so that short batches have none. */
const PACKED_METADATA = [{}, {}, { attributes: { colour: "red" } }, { traceHeader: "Root=1" }];

/** The generators of the operations on the hot path. */
export const MESSAGE_GENERATORS = {
  send: {
    weight: 20,
    generate(choices) {
      const queue = choices.source();
      return [
        send(
          queue.name,
          choices.several(3, () => anyMessage(choices, queue)),
        ),
      ];
    },
  },
  sendPacked: {
    weight: 2,
    generate: (choices) => [
      send(
        JOBS.name,
        choices
          .several(4, () => plainMessage(choices, JOBS))
          .map((message, at) => ({ ...message, ...PACKED_METADATA[at] })),
      ),
    ],
  },
  receive: {
    weight: 14,
    generate(choices) {
      const { name, kind } = choices.queue();
      const options = {
        ...(choices.random.chance(1, 3) && { maxMessages: 1 }),
        ...(choices.random.chance(1, 3) && { visibilityTimeoutMs: choices.duration("lease") }),
      };
      if (kind !== "bounded") return [receiveAll(name, options)];
      // Without partitions, even the order of a standard queue is the same.
      const run = async (caller: Caller) =>
        (await caller.receive(name, options)).map((each) => observeDelivery(caller, each));
      return [step(callText("receive", name, options), run, isNotEmpty)];
    },
  },
  tombstone: {
    weight: 6,
    generate: (choices) =>
      choices.receivedBatch().map(({ queue, labels }) => tombstone(queue, labels)),
  },
  tombstoneRuns: {
    weight: 2,
    // The client packs the receipts of a response whose messages have only a body.
    generate(choices) {
      const message = plainMessage(choices, JOBS);
      const { name } = JOBS;
      return [
        send(name, [message]),
        receiveAll(name, { maxMessages: 1 }),
        tombstone(name, [message.body]),
      ];
    },
  },
  extend: {
    weight: 3,
    generate: (choices) =>
      choices.receivedBatch().map(({ queue, labels }) => {
        const ms = choices.random.chance(1, 4) ? 0 : choices.duration("lease");
        const options = choices.uses("results") ? { progress: "half" } : {};
        return step(
          callText("extend", queue, labels, ms, options),
          (caller) => caller.queue(queue).extend(receipts(caller, labels), ms, options),
          isEffective,
        );
      }),
  },
  release: {
    weight: 6,
    generate: (choices) =>
      choices.receivedBatch().map(({ queue, labels }) =>
        release(queue, labels, {
          ...choices.random.pick([
            {},
            { postpone: true },
            { error: "failed" },
            { error: "failed" },
          ]),
          ...(choices.uses("delays") && { delayMs: choices.duration("delay") }),
          ...(choices.uses("delays") && { useRetryPolicy: true }),
          ...(choices.uses("holds") && { holdGroupMs: choices.duration("hold") }),
        }),
      ),
  },
} satisfies Record<string, Generator>;

/** A step that sends a batch. */
export function send(queue: string, batch: readonly LabelledMessage[]): Step {
  const create = (messages: readonly LabelledMessage[]): Step =>
    step(
      callText("send", queue, ...messages),
      async (caller) => {
        const result = await caller
          .queue(queue)
          .sendBatch(messages, { ids: true, failures: "return" });
        for (const [at, { body }] of messages.entries()) {
          const sent = result.ids?.[at];
          if (sent !== undefined) caller.learn(body, queue, sent.messageId);
        }
        assertReplacements(messages, result.ids ?? []);
        return result;
      },
      ({ sent }) => sent > 0,
    );
  return shrinkable(batch, (messages) => simplerLists(messages, simplerMessages), create);
}

/** A step that repeats a short poll until it returns nothing. */
export function receiveAll(queue: string, options: ReceiveOptions = {}): Step {
  const run = (caller: Caller) => drain(caller, queue, options);
  return step(callText("receiveAll", queue, options), run, isNotEmpty);
}

/** A step that releases messages. */
export function release(
  queue: string,
  labels: readonly string[],
  given: ReleaseOptions = {},
): Step {
  return shrinkable(given, withoutOneOption, (options) =>
    step(
      callText("release", queue, labels, options),
      (caller) => caller.queue(queue).release(receipts(caller, labels), options),
      isEffective,
    ),
  );
}

/** A step that acknowledges messages. */
export function tombstone(queue: string, labels: readonly string[]): Step {
  return step(
    callText("tombstone", queue, labels),
    (caller) => caller.queue(queue).tombstone(receipts(caller, labels)),
    isEffective,
  );
}

/** Receives all available messages. One receive may return fewer, because it is served by one partition. */
export async function drain(caller: Caller, queue: string, options: ReceiveOptions = {}) {
  const all: Message[] = [];
  for (;;) {
    const messages = await caller.receive(queue, { maxMessages: 1_000, ...options });
    if (messages.length === 0) break;
    all.push(...messages);
  }
  return inPromisedOrder(
    queue,
    all.map((message) => observeDelivery(caller, message)),
  );
}

/** Records the receipt of a message, and returns what its consumer can see. */
export function observeDelivery(caller: Caller, message: Message) {
  const { queue, id, text, attributes, fencingToken } = message;
  const label = caller.identify(queue, id, text, attributes["kqueuey.tick"]);
  const hasHigherToken = fencingToken > (caller.fencingTokens.get(`${queue} ${id}`) ?? -1);
  caller.fencingTokens.set(`${queue} ${id}`, fencingToken);
  caller.hold(label, { queue, receipt: message });
  // A new property of `Message` does not compile until it is listed here.
  const properties: Omit<Message, Unobserved> = {
    id,
    text,
    attributes,
    groupId: message.groupId,
    attempt: message.attempt,
    isLastAttempt: message.isLastAttempt,
    lastError: message.lastError,
    deadLetterSource: message.deadLetterSource,
    deduplicationId: message.deduplicationId,
    sequenceNumber: message.sequenceNumber,
    traceHeader: message.traceHeader,
    sender: message.sender,
    sentAtMs: message.sentAtMs,
    firstReceivedAtMs: message.firstReceivedAtMs,
    children: message.children,
    hasParent: message.hasParent,
  } satisfies Record<Exclude<keyof Message, Unobserved>, unknown>;
  return { label, hasHigherToken, ...properties };
}

/** The methods of a message, its opaque values, and the properties that repeat others. */
type Unobserved =
  | "ack"
  | "extend"
  | "release"
  | "json"
  | "remainingMs"
  | "fencingToken"
  | "receiptHandle"
  | "queue"
  | "body"
  | "data";

/** Whether a call returned any items. */
export function isNotEmpty(items: readonly unknown[]): boolean {
  return items.length > 0;
}

function receipts(caller: Caller, labels: readonly string[]) {
  return labels.map((label) => caller.receipt(label));
}

function isEffective(outcomes: readonly ReceiptOutcome[]): boolean {
  return outcomes.some(({ outcome }) => outcome === "effective");
}

/** Only a replacing send to a slot replaces a message, and one that repeats a slot within a command always does. */
function assertReplacements(
  messages: readonly LabelledMessage[],
  ids: readonly (Sent | undefined)[],
): void {
  const filled = new Set<string>();
  for (const [at, { slot, key, replace }] of messages.entries()) {
    const hasReplaced = ids[at]?.replaced === true;
    if (slot === undefined) ok(!hasReplaced, "a message without a slot replaces nothing");
    else if (replace === false) ok(!hasReplaced, "a unique send replaces nothing");
    else if (ids[at] !== undefined && key === undefined) {
      ok(hasReplaced || !filled.has(slot), "a send reports a replacement");
      filled.add(slot);
    }
  }
}

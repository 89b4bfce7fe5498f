/**
 * Model-based test of a FIFO queue behind the broker. It runs on one node, and on three nodes with leader changes,
 * where each call goes to the next node. Each group must be delivered in order, and never past a message that
 * is in flight. A send that repeats a deduplication id within five minutes must succeed without storing a message.
 */
import { decodeUtf8, encodeUtf8, must } from "@kqueuey/base";
import fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { Broker, CallContext } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";

const CALL: CallContext = { principal: "tester", signal: new CallAborter() };
const LEASE_MS = 600_000;
const WINDOW_MS = 300_000;
const MARGIN_MS = 10_000;
const GROUPS = 3;

type Step =
  | { readonly kind: "send"; readonly messages: readonly Sent[] }
  | { readonly kind: "receive"; readonly most: number }
  /** `which` is an index into the list of all leases granted so far. */
  | { readonly kind: "delete" | "release"; readonly which: number }
  | { readonly kind: "forget" | "expire" | "changeLeader" };

interface Sent {
  readonly group: number;
  readonly id: number;
}

const steps: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    kind: fc.constant("send" as const),
    messages: fc.array(fc.record({ group: fc.nat(GROUPS - 1), id: fc.nat(12) }), {
      minLength: 1,
      maxLength: 4,
    }),
  }),
  fc.record({ kind: fc.constant("receive" as const), most: fc.integer({ min: 1, max: 5 }) }),
  fc.record({
    kind: fc.constantFrom("delete" as const, "release" as const),
    which: fc.nat(12),
  }),
  fc.record({
    kind: fc.constantFrom("forget" as const, "expire" as const, "changeLeader" as const),
  }),
);

interface Message {
  readonly id: string;
  readonly body: string;
  readonly group: number;
  /** The index of the message's current or most recent lease, or -1 if it has had none. */
  lease: number;
  /** The message is in flight until this time. */
  untilMs: number;
}

class ModelComparison {
  readonly #cluster: MemoryCluster;
  /** The queued messages of each group, in order. */
  readonly #groups: Message[][] = Array.from({ length: GROUPS }, () => []);
  /** All leases granted so far. */
  readonly #leases: { readonly message: Message; readonly handle: string }[] = [];
  /** The message sent with each deduplication id, and when. */
  readonly #known = new Map<number, { readonly messageId: string; readonly atMs: number }>();
  #nowMs = 0;
  #calls = 0;
  #bodies = 0;

  constructor(cluster: MemoryCluster) {
    this.#cluster = cluster;
  }

  /** Returns the broker of the next node in rotation. */
  get #broker(): Broker {
    this.#calls += 1;
    const { nodes } = this.#cluster;
    return must(nodes[this.#calls % nodes.length], "there is a node").broker;
  }

  async begin(): Promise<void> {
    const fifo = { contentBasedDeduplication: false, deduplicationScope: "queue" } as const;
    const attributes = { visibilityTimeoutMs: LEASE_MS, fifo };
    await this.#broker.createQueue(CALL, "q.fifo", { attributes, extra: {}, tags: {} });
  }

  async take(step: Step): Promise<void> {
    switch (step.kind) {
      case "send":
        return this.#send(step.messages);
      case "receive":
        return this.#receive(step.most);
      case "delete":
      case "release":
        return this.#settle(step.kind, step.which);
      case "forget":
        return this.#advance(WINDOW_MS);
      case "expire":
        return this.#advance(LEASE_MS);
      case "changeLeader":
        if (this.#cluster.nodes.length > 1) this.#cluster.changeLeader();
        return;
    }
  }

  /** Advances well past the deadline, because leader changes also consume time that the model does not track. */
  #advance(ms: number): void {
    this.#cluster.advance(ms + MARGIN_MS);
    this.#nowMs += ms + MARGIN_MS;
  }

  async #send(sent: readonly Sent[]): Promise<void> {
    const messages = sent.map(({ group, id }) => {
      this.#bodies += 1;
      const body = encodeUtf8(String(this.#bodies));
      return { body, attributes: [], groupId: `g${group}`, deduplicationId: `d${id}` };
    });
    const results = await this.#broker.send(CALL, "q.fifo", messages);
    expect(results).toHaveLength(sent.length);
    for (const [at, { group, id }] of sent.entries()) {
      const result = must(results[at], "a result");
      if (!result.ok) throw result.error;
      const known = this.#known.get(id);
      if (known !== undefined && this.#nowMs - known.atMs < WINDOW_MS) {
        expect(result.messageId).toBe(known.messageId);
        continue;
      }
      const { messageId } = result;
      this.#known.set(id, { messageId, atMs: this.#nowMs });
      const body = decodeUtf8(must(messages[at], "a message").body) ?? "";
      this.#groups[group]?.push({ id: messageId, body, group, lease: -1, untilMs: 0 });
    }
  }

  async #receive(most: number): Promise<void> {
    const ready = this.#groups.map((group) => {
      const inFlight = group.findIndex(({ untilMs }) => untilMs > this.#nowMs);
      return group.slice(0, inFlight === -1 ? group.length : inFlight);
    });
    const delivery = await this.#broker.receive(CALL, "q.fifo", { maxMessages: most, waitMs: 0 });
    delivery.written();
    expect(delivery.count).toBe(Math.min(most, ready.flat().length));
    for (const { messageId, body, receiptHandle } of delivery.messages) {
      const next = ready.find((group) => group[0]?.id === messageId)?.shift();
      expect(next?.body).toBe(decodeUtf8(body));
      if (next === undefined) return;
      next.lease = this.#leases.length;
      next.untilMs = this.#nowMs + LEASE_MS;
      this.#leases.push({ message: next, handle: receiptHandle });
    }
  }

  async #settle(kind: "delete" | "release", number: number): Promise<void> {
    const lease = this.#leases[number];
    if (lease === undefined) return;
    const { message, handle } = lease;
    const [result] =
      kind === "delete"
        ? await this.#broker.tombstone(CALL, "q.fifo", [handle])
        : await this.#broker.release(CALL, "q.fifo", [{ receiptHandle: handle, delayMs: 0 }]);
    const group = must(this.#groups[message.group], "a group");
    const isHeld =
      group.includes(message) && message.lease === number && message.untilMs > this.#nowMs;
    expect(result?.ok === true && result.effective).toBe(isHeld);
    if (!isHeld) return;
    if (kind === "delete") group.splice(group.indexOf(message), 1);
    else message.untilMs = 0;
  }
}

/** The first message of a group is delivered again while the second is still in flight, as in Amazon SQS. */
const RELEASED_HEAD: Step[] = [
  { kind: "send", messages: [0, 1].map((id) => ({ group: 0, id })) },
  { kind: "receive", most: 2 },
  { kind: "release", which: 0 },
  { kind: "receive", most: 2 },
];

test.each([
  [1, 40],
  [3, 8],
])("a FIFO queue on %i nodes behaves like the model", async (nodes, numRuns) => {
  await fc.assert(
    fc.asyncProperty(fc.array(steps, { maxLength: 40 }), async (history) => {
      const comparison = new ModelComparison(new MemoryCluster({ nodes }));
      await comparison.begin();
      for (const step of history) await comparison.take(step);
    }),
    { numRuns: numRuns + 1, examples: [[RELEASED_HEAD]] },
  );
});

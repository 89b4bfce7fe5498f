/**
 * Model-based test of the broker against a simple in-memory queue. It runs on one node, and on three nodes with leader
 * changes, where each call goes to the next node. Each message must be delivered once per lease, batch results must
 * keep their order, and all nodes must describe the queue identically.
 */
import { decodeUtf8, encodeUtf8, must, toHex } from "@kqueuey/base";
import fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { Broker, CallContext } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";

const CALL: CallContext = { principal: "tester", signal: new CallAborter() };
const LEASE_MS = 600_000;
const DELAY_MS = 1_000;
const SMALL = 1_024;
const LARGE = 2_048;

/** `putOff` is a release with a delay. */
type ReceiptAction = "delete" | "release" | "putOff";

type Step =
  | { readonly kind: "send"; readonly lengths: readonly number[] }
  | { readonly kind: "receive"; readonly most: number }
  /** `which` holds indexes into the list of all leases granted so far. */
  | { readonly kind: ReceiptAction; readonly which: readonly number[] }
  | { readonly kind: "limit"; readonly bytes: number }
  | { readonly kind: "purge" | "expire" | "wait" | "changeLeader" | "check" };

const steps: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    kind: fc.constant("send" as const),
    lengths: fc.array(fc.constantFrom(10, SMALL, SMALL + 1, LARGE + 1), {
      minLength: 1,
      maxLength: 4,
    }),
  }),
  fc.record({ kind: fc.constant("receive" as const), most: fc.integer({ min: 1, max: 5 }) }),
  fc.record({
    kind: fc.constantFrom<ReceiptAction[]>("delete", "release", "putOff"),
    which: fc.array(fc.nat(20), { minLength: 1, maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant("limit" as const), bytes: fc.constantFrom(SMALL, LARGE) }),
  fc.record({
    kind: fc.constantFrom("expire" as const, "wait" as const, "changeLeader" as const),
  }),
  fc.record({ kind: fc.constantFrom("purge" as const, "check" as const) }),
);

/** A message in the model. `lease` is the index of its current or most recent lease. */
interface Message {
  readonly id: string;
  readonly body: string;
  state: "ready" | "leased" | "delayed" | "gone";
  lease: number;
}

const AFTER = { delete: "gone", release: "ready", putOff: "delayed" } as const;

class ModelComparison {
  readonly #cluster: MemoryCluster;
  readonly #messages: Message[] = [];
  /** All leases granted so far. */
  readonly #leases: { readonly message: Message; readonly handle: string }[] = [];
  #bytesMax = SMALL;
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
    const attributes = { visibilityTimeoutMs: LEASE_MS, maximumMessageBytes: this.#bytesMax };
    await this.#broker.createQueue(CALL, "q", { attributes, extra: {}, tags: {} });
  }

  async take(step: Step): Promise<void> {
    switch (step.kind) {
      case "send":
        return this.#send(step.lengths);
      case "receive":
        return this.#receive(step.most);
      case "delete":
      case "release":
      case "putOff":
        return this.#settle(step.kind, step.which);
      case "limit":
        this.#bytesMax = step.bytes;
        await this.#broker.setQueueAttributes(CALL, "q", {
          attributes: { maximumMessageBytes: step.bytes },
          extra: {},
        });
        // The new limit must apply immediately, also on another node.
        return this.#send([SMALL + 1]);
      case "purge":
        await this.#broker.purgeQueue(CALL, "q");
        for (const message of this.#messages) message.state = "gone";
        return;
      case "expire":
        this.#cluster.advance(LEASE_MS + 1_000);
        for (const message of this.#messages) {
          if (message.state !== "gone") message.state = "ready";
        }
        return;
      case "wait":
        this.#cluster.advance(DELAY_MS);
        for (const message of this.#messages) {
          if (message.state === "delayed") message.state = "ready";
        }
        return;
      case "changeLeader":
        if (this.#cluster.nodes.length > 1) this.#cluster.changeLeader();
        return;
      case "check":
        return this.check();
    }
  }

  async #send(lengths: readonly number[]): Promise<void> {
    const bodies = lengths.map((length) => {
      this.#bodies += 1;
      return String(this.#bodies).padEnd(length, "x");
    });
    const messages = bodies.map((body) => ({ body: encodeUtf8(body), attributes: [] }));
    const results = await this.#broker.send(CALL, "q", messages);
    expect(results.map(({ ok }) => ok)).toEqual(lengths.map((length) => length <= this.#bytesMax));
    results.forEach((result, at) => {
      if (!result.ok) return;
      const body = must(bodies[at], "each result has a message");
      this.#messages.push({ id: result.messageId, body, state: "ready", lease: -1 });
    });
    expect(new Set(this.#messages.map(({ id }) => id)).size).toBe(this.#messages.length);
  }

  async #receive(most: number): Promise<void> {
    const ready = this.#messages.filter(({ state }) => state === "ready");
    const delivery = await this.#broker.receive(CALL, "q", { maxMessages: most, waitMs: 0 });
    delivery.written();
    expect(delivery.count).toBe(Math.min(most, ready.length));
    const packed = delivery.packed();
    if (packed !== undefined) {
      const ids = delivery.messages.map(({ messageId }) => messageId.replaceAll("-", ""));
      expect(toHex(packed.messageIds)).toBe(ids.join(""));
    }
    for (const received of delivery.messages) {
      const message = ready.find(({ id }) => id === received.messageId);
      expect(message).toMatchObject({ body: decodeUtf8(received.body), state: "ready" });
      if (message === undefined) return;
      message.state = "leased";
      message.lease = this.#leases.length;
      this.#leases.push({ message, handle: received.receiptHandle });
    }
  }

  async #settle(kind: ReceiptAction, which: readonly number[]): Promise<void> {
    const numbers = [...new Set(which)].filter((number) => number < this.#leases.length);
    if (numbers.length === 0) return;
    const leases = numbers.map((number) => must(this.#leases[number], "the lease exists"));
    const handles = leases.map(({ handle }) => handle);
    const delayMs = kind === "putOff" ? DELAY_MS : 0;
    const releases = handles.map((receiptHandle) => ({ receiptHandle, delayMs }));
    const results =
      kind === "delete"
        ? await this.#broker.tombstone(CALL, "q", handles)
        : await this.#broker.release(CALL, "q", releases);
    const expected = leases.map(({ message }, at) => {
      const isLast = message.lease === numbers[at];
      // After its lease has expired, the most recent handle can still delete the message but cannot release it.
      const isEffective =
        isLast && (message.state === "leased" || (kind === "delete" && message.state !== "gone"));
      if (isEffective) message.state = AFTER[kind];
      return isEffective;
    });
    expect(results.map((result) => result.ok && result.effective)).toEqual(expected);
  }

  /**
   * Checks that every node reports the same state. This refreshes their replicas, so it does not run after every step.
   */
  async check(): Promise<void> {
    const count = (state: Message["state"]): number =>
      this.#messages.filter((message) => message.state === state).length;
    const expected = {
      attributes: { visibilityTimeoutMs: LEASE_MS, maximumMessageBytes: this.#bytesMax },
      available: count("ready"),
      inFlight: count("leased"),
      delayed: count("delayed"),
    };
    for (const { broker } of this.#cluster.nodes) {
      expect(await broker.describeQueue(CALL, "q")).toMatchObject(expected);
    }
  }
}

test.each([
  [1, 25],
  [3, 12],
])("a cluster of %i nodes behaves like the model queue", async (nodes, numRuns) => {
  await fc.assert(
    fc.asyncProperty(fc.array(steps, { maxLength: 30 }), async (history) => {
      const comparison = new ModelComparison(new MemoryCluster({ nodes }));
      await comparison.begin();
      for (const step of history) await comparison.take(step);
      await comparison.check();
    }),
    { numRuns },
  );
});

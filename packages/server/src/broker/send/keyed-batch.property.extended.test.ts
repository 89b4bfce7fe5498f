/** Compares random batches that mix keys and slots with the same messages sent one by one. */
import { must } from "@kqueuey/base";
import { formatBatchKey } from "@kqueuey/contract";
import fc from "fast-check";
import { expect, test } from "vitest";
import { bodiesOf, context, intercept, message } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { refuseKeyedBatches } from "../../../test/separate-parts.ts";
import type { Broker, NewMessage, SendResult } from "../broker.ts";

const SEED = 74_001;
const RUNS = 12;
const BUSY = { kind: "failed", code: "THROTTLED", message: "busy" } as const;

const drafts = fc.record({
  key: fc.constantFrom(undefined, undefined, "a", "b", "c", "d"),
  slot: fc.constantFrom(undefined, "x", "x", "y"),
});
const steps = fc.record({
  batch: fc.array(drafts, { minLength: 2, maxLength: 7 }),
  /** The command of an earlier attempt that is refused. If there is no such command, only the response is lost. */
  refused: fc.option(fc.nat(4), { freq: 2 }),
  hasBatchKey: fc.constantFrom(false, false, false, true),
  cancels: fc.boolean(),
});
const histories = fc.array(steps, { minLength: 2, maxLength: 3 });
type Step = typeof steps extends fc.Arbitrary<infer Value> ? Value : never;

/** A queue, or a topic and its subscribed queue, that describes results by the bodies to which their ids belong. */
class Subject {
  readonly #bench: PublishBench;
  readonly #name: string;
  readonly #isTopic: boolean;
  readonly #bodies = new Map<string, string | undefined>();

  constructor(bench: PublishBench, name: string, isTopic: boolean) {
    this.#bench = bench;
    this.#name = name;
    this.#isTopic = isTopic;
  }

  async create(partitions: number): Promise<this> {
    await this.#bench.create(this.#name, this.#isTopic ? {} : { partitions });
    if (!this.#isTopic) return this;
    await this.#bench.createTopic(this.#name, { partitions });
    await this.#bench.subscribe(this.#name, this.#name);
    return this;
  }

  async attempt(messages: readonly NewMessage[], id: string, refused: number): Promise<void> {
    const node = this.#bench.cluster.follower;
    let commands = 0;
    const fault = intercept(node, (_, { kind }) =>
      kind === "command" && commands++ === refused ? BUSY : undefined,
    );
    await Promise.allSettled([this.#bench.run(this.#call(messages, id), node)]);
    fault.end();
  }

  async send(messages: readonly NewMessage[], id?: string) {
    const results = await this.#bench.run(this.#call(messages, id));
    return results.map((result, at) => {
      if (!result.ok) throw result.error;
      const { messageId, replaced, duplicate } = result;
      if (!this.#bodies.has(messageId)) this.#bodies.set(messageId, bodiesOf(messages)[at]);
      return { stored: this.#bodies.get(messageId), replaced, duplicate };
    });
  }

  async cancelLast(): Promise<void> {
    const messageId = must([...this.#bodies.keys()].at(-1), "a message");
    await this.#bench.run((broker) => broker.cancelMessage(context(), this.#name, { messageId }));
  }

  async drain(isOrdered: boolean): Promise<string[]> {
    const bodies = bodiesOf(await this.#bench.drain(this.#name));
    return isOrdered ? bodies : bodies.toSorted();
  }

  #call(messages: readonly NewMessage[], id: string | undefined) {
    return (broker: Broker): Promise<readonly SendResult[]> =>
      broker[this.#isTopic ? "publish" : "send"](context(id), this.#name, messages);
  }
}

const CASES = ["separate", "combined"].flatMap((commands) =>
  [1, 3].flatMap((partitions) =>
    ["queue", "topic"].map((kind) => ({ commands, partitions, kind })),
  ),
);

test.for(CASES)(
  "with $commands commands, a batch for a $kind with $partitions partitions equals its single sends",
  { timeout: 120_000 },
  async ({ commands, partitions, kind }) => {
    const bench = new PublishBench();
    const isCombined = commands === "combined";
    if (!isCombined) for (const node of bench.cluster.nodes) refuseKeyedBatches(node);
    const isTopic = kind === "topic";
    let run = 0;
    const compare = async (history: readonly Step[]): Promise<void> => {
      run += 1;
      const batched = await new Subject(bench, `batched${run}`, isTopic).create(partitions);
      const single = await new Subject(bench, `single${run}`, isTopic).create(1);
      for (const [number, { batch, refused, hasBatchKey, cancels }] of history.entries()) {
        const messages = batch.map(({ key, slot }, at) =>
          message(`${number}.${at}`, {
            ...(key !== undefined && { deduplicationId: key }),
            ...(slot !== undefined && !isTopic && { job: { slot } }),
          }),
        );
        const name = `call${number}`;
        const id = hasBatchKey ? formatBatchKey(name, bench.cluster.nowMs()) : name;
        if (refused !== null) await batched.attempt(messages, id, refused);
        const results = await batched.send(messages, id);
        // Only the command of a keyed batch lets a retry tell the duplicates of other calls from its own messages.
        const isExact = refused === null || (isCombined && partitions === 1 && refused > 0);
        for (const [at, each] of messages.entries()) {
          const expected = must((await single.send([each]))[0], "a result");
          expect(results[at]).toMatchObject({
            stored: expected.stored,
            ...(isExact && { duplicate: expected.duplicate, replaced: expected.replaced }),
          });
        }
        if (cancels && !isTopic) for (const each of [batched, single]) await each.cancelLast();
      }
      // Across slots, a standard queue promises no order, but it keeps that of a batch in the ordinary case.
      const isOrdinary = ({ refused, hasBatchKey, cancels }: Step): boolean =>
        !hasBatchKey && (isCombined ? refused !== 0 : refused === null && !cancels);
      const isOrdered = partitions === 1 && history.every(isOrdinary);
      expect(await batched.drain(isOrdered)).toEqual(await single.drain(isOrdered));
    };
    await fc.assert(fc.asyncProperty(histories, compare), {
      seed: SEED,
      numRuns: RUNS,
      endOnFailure: true,
    });
  },
);

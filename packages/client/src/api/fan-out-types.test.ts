/** Compile-time tests of the types of `fanOut`. */
import { expectTypeOf, test } from "vitest";
import type {
  ClusterClient,
  FanOut,
  FanOutTarget,
  Message,
  NewMessage,
  QueueHandle,
  StandardSchema,
  TopicHandle,
} from "../index.ts";

test("each message of fanOut has the data type of its own queue handle", () => {
  const use = async (client: ClusterClient, schema: StandardSchema<number>): Promise<void> => {
    const [documents, pages] = [client.queue<{ doc: string }>("d"), client.queue<string>("p")];
    const numbers = client.queue("n", { schema });
    const parent = { queue: documents, data: { doc: "a" }, key: "k" };
    const texts = ["a"].map((data) => ({ queue: pages, data }));
    const counts = [1].map((data) => ({ queue: numbers, data }));
    await client.fanOut({ parent, children: [] });
    await client.fanOut({ parent, children: texts });
    await client.fanOut({ parent, children: [...texts, ...counts] });
    await client.fanOut({
      parent: { queue: "d", body: "a", key: "k", allowFailures: true },
      children: ["a"].map((data) => ({ queue: pages, data, priority: "low" })),
    });
    await client.fanOut({
      parent,
      children: [
        { queue: pages, body: "a" },
        { queue: numbers, data: 1, children: 2, key: "inner" },
        { queue: "other", data: null },
      ],
    });
  };
  expectTypeOf(use).toBeFunction();
});

test("fanOut rejects a parent without a key, data of another type, and topics", () => {
  type Typed = FanOut<QueueHandle<string>, QueueHandle<number, number, never>[]>;
  type Parent = { queue: QueueHandle<string> };
  type Child = { queue: QueueHandle<number, number, never> };
  expectTypeOf<Parent & { data: string; key: string }>().toExtend<Typed["parent"]>();
  expectTypeOf<Parent & { data: string }>().not.toExtend<Typed["parent"]>();
  expectTypeOf<Parent & { data: number; key: string }>().not.toExtend<Typed["parent"]>();
  expectTypeOf<(Child & { data: number })[]>().toExtend<Typed["children"]>();
  expectTypeOf<(Child & { data: string })[]>().not.toExtend<Typed["children"]>();
  expectTypeOf<(Child & { body: string })[]>().not.toExtend<Typed["children"]>();
  expectTypeOf<TopicHandle>().not.toExtend<FanOutTarget>();
});

test("a received message can be sent on, although its children are counts", () => {
  expectTypeOf<Message>().toExtend<NewMessage>();
});

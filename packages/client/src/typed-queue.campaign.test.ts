/** Tests JSON data, schema validation and scheduled delivery. */
import { describe, expect, expectTypeOf, onTestFinished, test } from "vitest";
import type { QueueHandle } from "./api/queue-handle-types.ts";
import type { StandardSchema } from "./api/standard-schema.ts";
import type { Message } from "./api/types.ts";
import { createClient } from "./client.ts";
import { createTestCluster } from "./testing/index.ts";
import { InvalidDataError } from "./validation/data-schema.ts";

interface OrderInput {
  readonly id: number;
  readonly placedAt: Date | string;
}
interface Order {
  readonly id: number;
  readonly placedAt: Date;
}

/** A schema for `{ id: number, placedAt: string }` that converts `placedAt` to a Date. */
function orderSchema(isAsync = false): StandardSchema<OrderInput, Order> {
  const validate = (value: unknown) => {
    const { id, placedAt } = value as { id: unknown; placedAt: unknown };
    const issues = [];
    if (typeof id !== "number") issues.push({ message: "expected a number", path: ["id"] });
    if (typeof placedAt !== "string") {
      issues.push({ message: "expected a date", path: [{ key: "placedAt" }] });
    }
    return issues.length > 0
      ? { issues }
      : { value: { id: Number(id), placedAt: new Date(String(placedAt)) } };
  };
  return {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: isAsync ? async (value) => validate(value) : validate,
    },
  };
}

async function start() {
  const { endpoints, transport } = createTestCluster();
  const client = createClient({ endpoints, transport });
  onTestFinished(() => client.close());
  await client.createQueue("orders");
  return client;
}

const placedAt = new Date("2026-12-20T12:00:00Z");

test("without a schema, data is serialised and parsed as JSON", async () => {
  const client = await start();
  const orders = client.queue("orders");
  await orders.sendBatch([{ data: { id: 1 } }, { data: null }, { data: 0 }, "no JSON"]);
  const [object, empty, zero, text] = await orders.receive({ maxMessages: 10 });
  expect(object?.data).toEqual({ id: 1 });
  expect([empty?.data, zero?.data]).toEqual([null, 0]);
  expect(() => text?.data).toThrow("is not JSON");
  const circle: { self?: unknown } = {};
  circle.self = circle;
  await expect(orders.send({ data: circle })).rejects.toThrow("data cannot be serialised as JSON");
  await expect(orders.send({ data: () => 1 })).rejects.toThrow("data is a function; it must be");
});

describe.each([false, true])(
  "schema validation of message data (the validator is asynchronous: %s)",
  (isAsync) => {
    test("valid data is received as the schema's output", async () => {
      const client = await start();
      const orders = client.queue("orders", { schema: orderSchema(isAsync) });
      await orders.send({ data: { id: 7, placedAt }, attributes: { kind: "new" } });
      const [message] = await orders.receive();
      expect(message?.data).toEqual({ id: 7, placedAt });
      expect(message?.attributes).toEqual({ kind: "new" });
      if (message !== undefined) expectTypeOf(message.data).toEqualTypeOf<Order>();
      expectTypeOf<{ data: { id: string } }>().not.toExtend<Parameters<typeof orders.send>[0]>();
      expectTypeOf<string>().not.toExtend<Parameters<typeof orders.send>[0]>();
    });

    test("invalid data is not sent, and the error gives the path of each issue", async () => {
      const client = await start();
      // Drop the schema's types, as a JavaScript caller would.
      const orders: QueueHandle = client.queue("orders", { schema: orderSchema(isAsync) });
      const error: unknown = await orders.send({ data: { id: "7" } }).catch((e: unknown) => e);
      expect(error).toBeInstanceOf(InvalidDataError);
      expect(error).toMatchObject({
        code: "INVALID_MESSAGE",
        message: "the data does not match the schema of orders: id: expected a number (and 1 more)",
        issues: [{ path: "id" }, { path: "placedAt" }],
      });
      await expect(orders.send("raw")).rejects.toThrow("orders has a schema: send { data: … }");
      const good = { data: { id: 1, placedAt } };
      const batch = await orders.sendBatch([good, { data: {} }, good], { failures: "return" });
      expect(batch).toMatchObject({ sent: 2, failures: [{ index: 1 }] });
    });

    test("an invalid message from another sender fails when the handler reads its data", async () => {
      const client = await start();
      await client.queue("orders").sendBatch(['{"id":"x"}', "no JSON"]);
      const orders = client.queue("orders", { schema: orderSchema(isAsync) });
      const errors: unknown[] = [];
      const worker = orders.work((message) => void message.data.id, {
        onError: (error) => {
          errors.push(error);
          if (errors.length === 2) void worker.stop();
        },
      });
      await worker.finished;
      expect(errors[0]).toBeInstanceOf(InvalidDataError);
      expect(String(errors[0])).toContain(
        "does not match the schema of orders: id: expected a number",
      );
      expect(String(errors[1])).toContain("is not JSON");
    });
  },
);

test("without a schema, a type argument sets the type of data", async () => {
  const client = await start();
  const orders = client.queue<Order>("orders");
  expectTypeOf(orders.work).parameter(0).parameter(0).toEqualTypeOf<Message<Order>>();
  expectTypeOf(client.queue("orders")).toExtend<QueueHandle>();
});

test("a message with the at option is delivered no earlier than that time", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const client = createClient(cluster);
  onTestFinished(() => client.close());
  await client.createQueue("later");
  const later = client.queue("later");
  await later.send({ data: 1, at: new Date(Date.now() + 3_600_000) });
  await later.send({ data: 2, at: new Date(0) });
  const [early, ...others] = await later.receive({ maxMessages: 2, waitMs: 0 });
  expect([early?.data, others]).toEqual([2, []]);
  await early?.ack();
  await cluster.advance(3_600_000);
  expect((await later.receive({ maxMessages: 2, waitMs: 0 })).map(({ data }) => data)).toEqual([1]);
  await expect(later.send({ data: 1, at: new Date("x") })).rejects.toThrow(
    "it must be a Date, an ISO 8601 time",
  );
  await expect(later.send({ data: 1, at: new Date(), delayMs: 1 })).rejects.toThrow(
    "at or delayMs",
  );
  await expect(later.send({ data: 1, at: new Date("2999-01-01") })).rejects.toThrow(
    "within 366 days",
  );
});

test.each([
  { kind: "a synchronous", validate: (value: unknown) => ({ value }) },
  { kind: "an asynchronous", validate: async (value: unknown) => ({ value }) },
])("close() flushes a send that $kind schema validates", async ({ validate }) => {
  const { endpoints, transport } = createTestCluster({ time: "manual" });
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs");
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  const sent = client.queue("jobs", { schema }).send({ data: 1 });
  await Promise.all([expect(sent).resolves.toHaveProperty("messageId"), client.close()]);
});

test("a validation that never ends blocks neither other sends nor close()", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const client = createClient({
    endpoints: cluster.endpoints,
    transport: cluster.transport,
    timeoutMs: 1_000,
  });
  await client.createQueue("jobs");
  const validate = (value: unknown) =>
    new Promise<{ value: unknown }>((resolve) => {
      if (value !== "stalls") resolve({ value });
    });
  const queue = client.queue("jobs", {
    schema: { "~standard": { version: 1, vendor: "test", validate } },
  });
  void queue.send({ data: "stalls" });
  expect(await queue.send({ data: "passes" })).toHaveProperty("messageId");
  await Promise.all([client.close(), cluster.advance(5_000)]);
});

/** Compile-time tests of the public types for topics. */
import { expectTypeOf, test } from "vitest";
import type { Filter, MessageContext, SubscribeOptions, TopicHandle } from "../index.ts";

interface Order {
  readonly kind: "placed" | "paid";
  readonly total: number;
  readonly gift?: boolean;
  readonly at: Date;
  readonly labels: Record<string, string>;
  readonly items: readonly { readonly sku: string }[];
}

test("a filter accepts the properties of its data type, through arrays, unions and alternatives", () => {
  const filters: Filter<Order | { kind: "refunded"; reason: string | null }>[] = [
    { kind: ["paid", "refunded", { "anything-but": ["placed", "paid"] }], reason: [null] },
    { total: [7, { numeric: [">", 0, "<=", 5] }], gift: [true, { exists: false }] },
    { at: [{ prefix: "2030" }], labels: { team: ["shop"] } },
    { $or: [{ items: { sku: [{ wildcard: "a*" }] } }, { total: [0] }] },
  ];
  const untyped: Filter = { a: { b: [1, "x", { suffix: "y" }] }, $or: [{ c: [1] }, { d: [2] }] };
  expectTypeOf([filters, untyped]).toBeArray();
});

test("a filter rejects unknown properties, values of another type and a value without its array", () => {
  expectTypeOf<"totl">().not.toExtend<keyof Filter<Order>>();
  expectTypeOf<{ kind: ["payed"] }>().not.toExtend<Filter<Order>>();
  expectTypeOf<{ kind: "paid" }>().not.toExtend<Filter<Order>>();
  expectTypeOf<{ total: [{ prefix: "1" }] }>().not.toExtend<Filter<Order>>();
  expectTypeOf<{ items: { sku: [1] } }>().not.toExtend<Filter<Order>>();
});

test("only a filter on the body is checked against the data type", () => {
  const use = (orders: TopicHandle<Order>) =>
    orders.subscribe("q", { filterScope: "attributes", filter: { total: ["high"] } });
  expectTypeOf(use).toBeFunction();
  expectTypeOf<{ filter: { total: ["high"] } }>().not.toExtend<SubscribeOptions<Order>>();
});

test("a topic handle can be the target of a follow-up message, and can be used without its data type", () => {
  const use = (context: MessageContext, orders: TopicHandle<Order>, data: Order): TopicHandle => {
    context.send(orders, { data });
    return orders;
  };
  expectTypeOf(use).toBeFunction();
});

test("a published message has the options of a send, apart from slots and results", () => {
  type Option = keyof Exclude<Parameters<TopicHandle<Order>["publish"]>[0], string | Uint8Array>;
  expectTypeOf<"key" | "delayMs" | "at" | "priority" | "ttlMs">().toExtend<Option>();
  expectTypeOf<Extract<Option, "slot" | "maxDelayMs" | "keepResultMs">>().toBeNever();
});

/** Tests reading the topics of a declared file: their filters, their defaults and their errors. */
import { expect, test } from "vitest";
import { readDeclarations } from "./declarations.ts";

function read(topics: string) {
  const file = `queues: { billing, failed, a.fifo }\ntopics:\n  ${topics}`;
  return readDeclarations("q.yaml", () => Buffer.from(file)).topics;
}

test("a subscription without settings gets every message without an envelope", () => {
  const settings = { filterScope: "body", envelope: false };
  expect(read("orders:\n    subscriptions:\n      billing:")).toEqual([
    {
      name: "orders",
      line: 3,
      attributes: {},
      subscriptions: [{ queue: "billing", line: 5, settings }],
    },
  ]);
});

test("a file with topics needs no queues", () => {
  expect(readDeclarations("q.yaml", () => Buffer.from("topics: { 7 }"))).toMatchObject({
    queues: [],
    topics: [{ name: "7" }],
  });
});

test.each([
  ['{ a: [1, "1", -2.50, 007, 1.2.3] }', '{"a":[1,"1",-2.50,"007","1.2.3"]}'],
  [
    "{ a: [true, False, null, ~, 'true', NO, off] }",
    '{"a":[true,false,null,null,"true","NO","off"]}',
  ],
  [
    '{ 1: { __proto__: [{ numeric: [">", 1e3] }] } }',
    '{"1":{"__proto__":[{"numeric":[">",1e3]}]}}',
  ],
  ['{"a":[{"exists":false}]}', '{"a":[{"exists":false}]}'],
  [`'{"a": [1]}'`, '{"a": [1]}'],
  ["off", undefined],
])("the filter %s is read as %s", (yaml, json) => {
  expect(
    read(`t: { subscriptions: { billing: { filter: ${yaml} } } }`)[0]?.subscriptions[0]?.settings
      .filter,
  ).toBe(json);
});

test.each([
  ["a b:", "topics.a b has an invalid name"],
  ["t: { fifo: {} }", "topics.t.fifo applies only to a FIFO topic"],
  ["t.fifo: { partitions: 2 }", "topics.t.fifo.partitions requires fifo.deduplicationScope"],
  [
    "t: { subscriptions: [billing] }",
    'topics.t.subscriptions must have one "name:" for each entry',
  ],
])("the topic %s is refused with its line", (yaml, text) => {
  expect(() => read(yaml)).toThrow(`q.yaml:3: ${text}`);
});

test.each([
  ["biling:", "under queues, or did you mean billing?"],
  ["a.fifo:", "can subscribe only to a FIFO topic"],
  ["billing: { deadLetterQueue: x }", "deadLetterQueue names x, which the file does not declare"],
  ["billing: { deadLetterQueue: a.fifo }", "must be a standard queue"],
  [
    "billing: { filter: { country: DE } }",
    'filter is invalid: "country" must be an object or an array',
  ],
  ["billing: { filter: { a: { b: [1] } }, filterScope: attributes }", "filter is invalid"],
  ["billing: { filter: }", "filter has no value"],
  ["billing: { fitler: {} }", "did you mean filter?"],
])("the subscription %s is refused with its line", (yaml, text) => {
  const parse = (): unknown => read(`t:\n    subscriptions:\n      ${yaml}`);
  expect(parse).toThrow("q.yaml:5: topics.t.subscriptions.");
  expect(parse).toThrow(text);
});

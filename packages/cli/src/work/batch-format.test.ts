/** Tests the parser of a batch's outcomes. */
import { expect, test } from "vitest";
import { decodeOutcomes } from "./batch-format.ts";

const IDS = new Set(["id-1", "id-2"]);
const decode = (text: string) => decodeOutcomes({ body: Buffer.from(text), headers: {} }, IDS);
const invalid = (text: string) => ({ message: expect.stringContaining(text) });

test.each([
  "",
  "OK",
  '{"outcomes":[]}',
  '{"outcomes":null}',
  '{"outcomes":2}',
  '{"saved":["id-1"]}',
  '{"a":NaN}',
])("the response %j acknowledges the whole batch", (text) => expect(decode(text).size).toBe(0));

test.each([
  ['"error":"why"', { name: "failed", message: "why" }],
  ['"error":""', { name: "failed", message: "no reason was given" }],
  ['"deadLetter":"why"', { name: "DeadLetter" }],
  ['"postponeMs":0', { name: "Postpone", delayMs: 1_000 }],
  ['"error":null,"result":1.0', { result: Buffer.from("1.0") }],
  ['"error":"","deadLetter":"","postponeMs":0,"result":1', { result: Buffer.from("1") }],
  ['"error":"why","deadLetter":""', { name: "failed", message: "why" }],
  ['"postponeMs":"5s"', invalid("must be a number")],
  ['"failure":"why"', invalid("unknown field failure")],
  ['"send":[{"body":"a"}]', invalid("either a queue or a topic")],
])("the outcome %s applies only to its own job", (fields, outcome) => {
  expect([...decode(`{"outcomes":[{"messageId":"id-2",${fields}}]}`)]).toMatchObject([
    ["id-2", outcome],
  ]);
});

test.each([
  '{"outcomes":[{"messageId":"other","error":"why"}]}',
  '{"outcomes":[{"messageId":"id-1","error":"why"},{"messageId":"id-1"}]}',
  '{"outcomes":[{"error":"why"}]}',
  '{"outcomes":["id-1"]}',
  '{"outcomes":{"id-1":"why"}}',
  '{"outcomes":[{"messageId":"id',
  '[{"messageId":"id-1","error":"why"}]',
  '{"batchItemFailures":[{"itemIdentifier":"id-1"}]}',
  '{"send":[{"queue":"q","body":"a"}]}',
])("the response %s fails the whole batch", (text) => {
  expect(() => decode(text)).toThrow("the result document is invalid");
});

test("a result file that names a job outside the list of outcomes fails the whole batch", () => {
  expect(() => decodeOutcomes({ body: Buffer.from('{"failed":["id-1"]}') }, IDS)).toThrow(
    "outcomes",
  );
});

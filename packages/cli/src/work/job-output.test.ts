/** Tests the parser of result documents. */
import { expect, test } from "vitest";
import { OUTPUT_BYTES_MAX, parseResponseBody, parseResultFile } from "./job-output.ts";

test.each(["9007199254740993", "1.0", "null", '"a\\\\"', '{"a": [1, "],\\"}:"], "result": {}}'])(
  "the value %s keeps its source text in a result and in a follow-up message",
  (value) => {
    const document = ` {"send": [ {"topic": "t", "queue": null, "data": [${value}]} ], "result" : ${value} }\n`;
    expect(parseResultFile(Buffer.from(document))).toMatchObject({
      result: Buffer.from(value),
      followUps: [{ kind: "topic", name: "t", message: { body: `[${value}]` } }],
    });
  },
);

test.each(["OK", '{"ok":true}', '["send"]', '<p id="result">', '{"send":null,"a":{"result":1}}'])(
  "the response body %s has no result and no follow-up messages",
  (body) => {
    const { result, followUps = [] } = parseResponseBody(Buffer.from(body)) ?? {};
    expect([result, followUps]).toEqual([undefined, []]);
  },
);

test.each([
  ['{"result": NaN}', "JSON"],
  ['{"send": {}}', "must be an array"],
  ['{"send": [1]}', "must be a JSON object"],
  ['{"send": [{"body": "a"}]}', "either a queue or a topic"],
  ['{"send": [{"queue": "q", "topic": "t", "body": "a"}]}', "either a queue or a topic"],
  ['{"send": [{"queue": "q", "body": "a", "data": 1}]}', "exactly one of data"],
  ['{"send": [{"queue": "q", "body": "a", "delay": 1}]}', "unknown field delay"],
])("the document %s is refused in a file and in a response", (document, text) => {
  for (const parse of [parseResultFile, parseResponseBody])
    expect(() => parse(Buffer.from(document))).toThrow(text);
});

test("a result file with an unknown field is refused", () => {
  expect(() => parseResultFile(Buffer.from('{"sent": []}'))).toThrow("unknown field sent");
});

test("an oversized object is refused, because its unread part may have follow-up messages", () => {
  const body = Buffer.alloc(OUTPUT_BYTES_MAX + 1, "x");
  expect(parseResponseBody(body)).toBeUndefined();
  expect(() => parseResponseBody(body.fill("{", 0, 1))).toThrow("larger than 8 MiB");
});

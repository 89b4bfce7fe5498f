/** Tests the parser of result documents. */
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test } from "vitest";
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
  '{"ok":true,"send":"email"}',
  '{"send":["email",{"to":"a"}]}',
  '{"action":"send","score":NaN}',
  '{"result": NaN}',
  '{"result": "caf\xe9"}',
])("the document %s acknowledges its job with a warning", (document) => {
  for (const parse of [parseResultFile, parseResponseBody])
    expect(parse(Buffer.from(document, "latin1"))).toMatchObject({
      followUps: [],
      warning: expect.stringContaining("ignored"),
    });
});

const SEND = '"send": [{"queue": "q", "body": "}"}]';

test("text after a document does not affect its result and follow-up messages", () => {
  expect(parseResponseBody(Buffer.from(`{"result":1,${SEND}}\n<b>#0 {main}</b>`))).toMatchObject({
    result: Buffer.from("1"),
    followUps: [{ name: "q" }],
  });
});

test.each([
  [parseResponseBody, '{"result": NaN}', "ignored the result document"],
  [parseResultFile, "{'result': 1}", "ignored the result document"],
  [parseResultFile, '{"reslut": 1}', "unknown field reslut"],
  [parseResponseBody, `{"result":"${"x".repeat(65_535)}"}`, "the result has 65537 bytes"],
])(
  "a sender that waits for an unusable result gets the reason (%#)",
  async (parse, document, reason) => {
    const kq = await startTestCluster();
    onTestFinished(() => kq.stop());
    const client = kq.client();
    await client.createQueue("q");
    client
      .queue("q")
      .work(() => parse(Buffer.from(document))?.result, { onError: () => undefined });
    await expect(client.queue("q").call("x")).rejects.toMatchObject({
      details: { status: "done", lastError: expect.stringContaining(reason) },
    });
  },
);

test.each([
  [`{"result": NaN, ${SEND}}`, "JSON"],
  [`Warning: {${SEND}}`, "must be a JSON object"],
  [`{}{${SEND}}`, "a single JSON object"],
  ['{"send": {"queue": "q", "body": "a"}}', "must be an array"],
  ['{"send": [1, {"queue": "q", "body": "a"}]}', "must be a JSON object"],
  ['{"send": [{"body": "a"}]}', "either a queue or a topic"],
  ['{"send": [{"queue": "q", "topic": "t", "body": "a"}]}', "either a queue or a topic"],
  ['{"send": [{"queue": "q", "body": "a", "data": 1}]}', "exactly one of data"],
  ['{"send": [{"queue": "q", "body": "a", "delay": 1}]}', "unknown field delay"],
])("the document %s is refused in a file and in a response", (document, text) => {
  for (const parse of [parseResultFile, parseResponseBody])
    expect(() => parse(Buffer.from(document))).toThrow(text);
});

test("a result file with messages in an unknown field is refused", () => {
  const file = Buffer.from('{"sent": [{"queue": "q", "body": "a"}]}');
  expect(() => parseResultFile(file)).toThrow("unknown field sent");
});

test("an oversized response is refused only if it has follow-up messages", () => {
  const start = `{"result":"${"x".repeat(OUTPUT_BYTES_MAX)}"`;
  expect(parseResponseBody(Buffer.from(`${start}}`))?.warning).toContain("larger than 8 MiB");
  expect(() => parseResponseBody(Buffer.from(`${start},${SEND}}`))).toThrow("larger than 8 MiB");
});

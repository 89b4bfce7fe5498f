/** Tests `/lostz`, which lists and discards messages whose bodies are lost. */
import { logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { PlainRequest } from "../../http/exchange.ts";
import { createLostHandler, type LostPort } from "./lost.ts";

const MESSAGE = { entry: logIndex(7), offset: 30, queue: "orders", messageId: "a-uuid" };

/** An offset for which the fake replica fails to persist the discard, as on a full disk. */
const FULL = 99;

function setUp() {
  const givenUp: unknown[] = [];
  const replica: ReturnType<LostPort> = {
    isLeader: true,
    lost: { count: 1, list: () => [MESSAGE] },
    giveUpLost: (refs, done) => {
      givenUp.push(...refs);
      done(refs.every(({ offset }) => offset !== FULL));
    },
  };
  const handler = createLostHandler(() => replica);
  const ask = (method: string, body = "", type = "application/json") => {
    const request: PlainRequest = {
      method,
      path: "/lostz",
      query: "",
      header: (name) => (name === "content-type" ? type : undefined),
      body: new TextEncoder().encode(body),
      origin: "http://node:9324",
      signal: new AbortController().signal,
    };
    return handler.handle(request);
  };
  return { ask, givenUp };
}

test("names what is lost", async () => {
  const { status, body } = await setUp().ask("GET");
  expect(status).toBe(200);
  expect(JSON.parse(String(body))).toEqual({ isLeader: true, count: 1, messages: [MESSAGE] });
});

test("gives up what it is told", async () => {
  const { ask, givenUp } = setUp();
  expect((await ask("POST", '{"messages":[{"entry":7,"offset":30}]}')).status).toBe(200);
  expect(givenUp).toEqual([{ entry: 7, offset: 30 }]);
});

test("says when a restart would forget it", async () => {
  const { status, body } = await setUp().ask("POST", '{"messages":[{"entry":7,"offset":99}]}');
  expect(status).toBe(507);
  expect(String(body)).toContain("until this node starts again");
});

test.each([
  ["", 400],
  ["null", 400],
  ['{"messages":[]}', 400],
  ['{"messages":[{"entry":"7","offset":30}]}', 400],
  ['{"messages":[{"entry":7,"offset":-1}]}', 400],
  ['{"messages":[{"entry":7,"offset":4294967326}]}', 400],
  [`{"messages":[${Array(1_001).fill('{"entry":7,"offset":1}').join(",")}]}`, 400],
])("bad input gives nothing up: %#", async (body, status) => {
  const { ask, givenUp } = setUp();
  expect((await ask("POST", body)).status).toBe(status);
  expect(givenUp).toEqual([]);
});

test("neither a form of another site nor another method gives anything up", async () => {
  const { ask, givenUp } = setUp();
  const order = '{"messages":[{"entry":7,"offset":30}]}';
  expect((await ask("POST", order, "text/plain")).status).toBe(415);
  expect((await ask("DELETE", order)).status).toBe(405);
  expect(givenUp).toEqual([]);
});

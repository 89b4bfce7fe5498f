/** Tests `/lostz`, which lists and discards messages whose bodies are lost. */
import { logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { PlainRequest } from "../../http/exchange.ts";
import { createLostHandler, type LostHandlerDeps } from "./lost-messages-handler.ts";

const MESSAGE = { entry: logIndex(7), offset: 30, queue: "orders", messageId: "a-uuid" };

/** An offset for which the fake replica fails to persist the discard, as on a full disk. */
const FULL = 99;

/** Node 1 receives the calls and leads group 0. The groups in `lostIn`, by default all, have lost `MESSAGE`. */
function setUp(
  dataGroups: readonly { id: number; leader?: number; ready: number[] }[] = [],
  lostIn?: readonly number[],
) {
  const discarded: unknown[] = [];
  const discardedBy: string[] = [];
  const groups = [{ id: 0, leader: 1, ready: [1, 2, 3] }, ...dataGroups];
  const depsOf = (self: number): LostHandlerDeps => ({
    self,
    groups: () =>
      groups.map((group) => ({ isFounding: false, hasQuorum: group.ready.length > 0, ...group })),
    forward: (to, request) => createLostHandler(depsOf(to)).handle(request),
    replica: (id) => ({
      isLeader: groups.find((group) => group.id === id)?.leader === self,
      lost: { count: 1, list: () => (lostIn?.includes(id) === false ? [] : [MESSAGE]) },
      discardLost: (refs, done) => {
        discarded.push(...refs);
        discardedBy.push(`group ${id} on node ${self}`);
        done(refs.every(({ offset }) => offset !== FULL));
      },
    }),
  });
  const handler = createLostHandler(depsOf(1));
  const call = (method: string, body = "", type = "application/json") => {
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
  return { call, discarded, discardedBy };
}

test("GET /lostz lists the lost messages", async () => {
  const { status, body } = await setUp().call("GET");
  expect(status).toBe(200);
  expect(JSON.parse(String(body))).toEqual({ isLeader: true, count: 1, messages: [MESSAGE] });
});

test("POST /lostz discards the given messages", async () => {
  const { call, discarded } = setUp();
  const { status, body } = await call("POST", '{"messages":[{"entry":7,"offset":30}]}');
  expect([status, JSON.parse(String(body))]).toEqual([200, { discarded: 1 }]);
  expect(discarded).toEqual([{ entry: 7, offset: 30 }]);
});

test("POST /lostz returns 507 when the discard could not be persisted", async () => {
  const { status, body } = await setUp().call("POST", '{"messages":[{"entry":7,"offset":99}]}');
  expect(status).toBe(507);
  expect(String(body)).toContain("until this node restarts");
});

test.each([
  ["", 400],
  ["null", 400],
  ['{"messages":[]}', 400],
  ['{"messages":[{"entry":"7","offset":30}]}', 400],
  ['{"messages":[{"entry":7,"offset":-1}]}', 400],
  ['{"messages":[{"entry":7,"offset":4294967326}]}', 400],
  [`{"messages":[${Array(1_001).fill('{"entry":7,"offset":1}').join(",")}]}`, 400],
])("POST /lostz with invalid input discards nothing: %#", async (body, status) => {
  const { call, discarded } = setUp();
  expect((await call("POST", body)).status).toBe(status);
  expect(discarded).toEqual([]);
});

test("a cross-site form post or an unsupported method discards nothing", async () => {
  const { call, discarded } = setUp();
  const payload = '{"messages":[{"entry":7,"offset":30}]}';
  expect((await call("POST", payload, "text/plain")).status).toBe(415);
  expect((await call("DELETE", payload)).status).toBe(405);
  expect(discarded).toEqual([]);
});

const DATA_GROUPS = [
  { id: 1, leader: 1, ready: [1, 2] },
  { id: 2, leader: 3, ready: [2, 3] },
  { id: 3, ready: [] },
];

test("GET /lostz lists the lost messages of every group, and names the groups without a leader", async () => {
  const { body } = await setUp(DATA_GROUPS).call("GET");
  expect(JSON.parse(String(body))).toEqual({
    isLeader: true,
    count: 3,
    messages: [MESSAGE, { ...MESSAGE, group: 1 }, { ...MESSAGE, group: 2 }],
    uncheckedGroups: [3],
  });
});

test("GET /lostz waits for a group that is electing a leader", async () => {
  const electing = { id: 1, ready: [1, 2] };
  const response = setUp([electing]).call("GET");
  Object.assign(electing, { leader: 2 });
  expect(JSON.parse(String((await response).body))).toEqual({
    isLeader: true,
    count: 2,
    messages: [MESSAGE, { ...MESSAGE, group: 1 }],
  });
});

test("POST /lostz discards a data group's message on that group's replicas and nowhere else", async () => {
  const { call, discardedBy } = setUp(DATA_GROUPS);
  const discard = async (group: number): Promise<number> =>
    (await call("POST", JSON.stringify({ messages: [{ ...MESSAGE, group }] }))).status;
  expect([await discard(2), await discard(3), await discard(4)]).toEqual([200, 503, 400]);
  expect(discardedBy).toEqual(["group 2 on node 3", "group 2 on node 2"]);
});

test.each([
  { lostIn: [2], status: 200, discardedBy: ["group 2 on node 3", "group 2 on node 2"] },
  { lostIn: [0], status: 200, discardedBy: ["group 0 on node 1"] },
  { lostIn: [0, 2], status: 400, discardedBy: [] },
  { lostIn: [3], status: 503, discardedBy: [] },
])(
  "POST /lostz without a group, for a message lost in groups $lostIn, responds with $status",
  async ({ lostIn, ...expected }) => {
    const { call, discardedBy } = setUp(DATA_GROUPS, lostIn);
    const { status } = await call("POST", '{"messages":[{"entry":7,"offset":30}]}');
    expect({ status, discardedBy }).toEqual(expected);
  },
);

/** Tests the reads behind the console's search, message groups and list of all schedules, through a follower. */
import { create } from "@bufbuild/protobuf";
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { ListSchedulesRequestSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { listAllSchedules } from "../../api/rpc/all-schedules.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { NewMessage, QueueAttributeChanges } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import type { PeekQuery } from "../inspect-api.ts";

const call = { principal: "tester", signal: new CallAborter() };
const FIFO = { fifo: { deduplicationScope: "queue", contentBasedDeduplication: true } } as const;

async function setUp(queue: string, attributes: QueueAttributeChanges = {}) {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { broker } = cluster.follower;
  await broker.createQueue(call, queue, { attributes, extra: {}, tags: {} });
  const search = async (query: Partial<PeekQuery>) => {
    const page = await broker.peekMessages(call, queue, {
      state: "all",
      after: 0,
      limit: 10,
      bodyBytes: 6,
      ...query,
    });
    return { bodies: page.messages.map(({ body }) => decodeUtf8(body)), ...page };
  };
  return { cluster, broker, search };
}

function text(body: string, more: Partial<NewMessage> = {}): NewMessage {
  return { body: encodeUtf8(body), attributes: [], ...more };
}

test("a search for text stops at its bound and continues, and a search for a group skips other groups", async () => {
  const { broker, search } = await setUp("q");
  await broker.send(
    call,
    "q",
    Array.from({ length: 1_000 }, () => text("hay", { groupId: "big" })),
  );
  await broker.send(
    call,
    "q",
    ["first  Müller", "second MÜLLER", "third  müller"].map((body) =>
      text(body, { groupId: "small" }),
    ),
  );
  const query = { search: "mÜller", limit: 2 };
  expect(await search(query)).toMatchObject({ bodies: [], examined: 1_000, nextAfter: 1_000 });
  expect(await search({ after: 1_000, ...query })).toMatchObject({
    bodies: ["first ", "second"],
    nextAfter: 1_002,
  });
  expect(await search({ after: 1_002, ...query })).toMatchObject({
    bodies: ["third "],
    nextAfter: undefined,
  });
  expect(await search({ groupId: "small", search: "third" })).toMatchObject({
    bodies: ["third "],
    examined: 3,
  });
  expect(await search({ groupId: "smal" })).toMatchObject({ bodies: [], nextAfter: undefined });
});

test.each([
  ["q", {}],
  ["q.fifo", FIFO],
])(
  "the groups of %s are listed by size with the limit that holds them back",
  async (queue, kind) => {
    const groupLimit = { inFlight: 0, rate: { count: 1, perMs: 60_000, burst: 1 } };
    const { broker } = await setUp(queue, { jobs: { groupLimit }, ...kind });
    await broker.send(
      call,
      queue,
      ["ada", "bob", "bob"].map((groupId, at) => text(`${at}`, { groupId })),
    );
    await broker.receive(call, queue, { maxMessages: 10, waitMs: 0 });
    expect(await broker.listMessageGroups(call, queue, "")).toEqual({
      groups: [
        {
          groupId: "bob",
          messages: 2,
          inFlight: 1,
          isPaused: false,
          limitedBy: "rate",
          remainingMs: expect.closeTo(60_000, -4),
        },
        { groupId: "ada", messages: 1, inFlight: 1, isPaused: false },
      ],
      hasMore: false,
    });
  },
);

test("a group that is not among the 1,000 largest is found by its name", async () => {
  const { broker } = await setUp("q");
  const larger = Array.from({ length: 1_000 }, (_, at) => text("x", { groupId: `g${at}` }));
  for (const batch of [[text("x", { groupId: "small" })], larger, larger])
    await broker.send(call, "q", batch);
  const { groups, hasMore } = await broker.listMessageGroups(call, "q", "");
  expect([groups.length, groups.at(-1)?.messages, hasMore]).toEqual([1_000, 2, true]);
  expect((await broker.listMessageGroups(call, "q", "small")).groups).toMatchObject([
    { messages: 1 },
  ]);
});

test("the age of a queue leaves out delayed messages", async () => {
  const { cluster, broker } = await setUp("q");
  await broker.send(call, "q", [text("later", { delayMs: 600_000 })]);
  cluster.advance(10_000);
  await broker.send(call, "q", [text("now")]);
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 1 };
  expect((await broker.listQueueStats(call, query)).total.oldestMs).toBeLessThan(2_000);
});

test("the pages of all schedules continue within a queue and skip queues without schedules", async () => {
  const { broker } = await setUp("b");
  const definition = { timing: { everyMs: 60_000 }, message: text("x") };
  for (const [queue = "", name = ""] of ["a1", "a2", "a3", "c1", "d1"]) {
    await broker.createQueue(call, queue, { attributes: {}, extra: {}, tags: {} });
    await broker.putSchedule(call, queue, { name, definition });
  }
  const list = async (after: string) => {
    const page = await listAllSchedules(
      broker,
      call,
      create(ListSchedulesRequestSchema, { after, limit: 2 }),
    );
    return [...page.schedules.map(({ queue, name }) => queue + name), page.nextAfter];
  };
  expect(await list("")).toEqual(["a1", "a2", "a/2"]);
  expect(await list("a/2")).toEqual(["a3", "c1", "c"]);
  expect(await list("c")).toEqual(["d1", undefined]);
});

test("the statistics can leave out the dead-letter queue that attempts has created", async () => {
  const { broker } = await setUp("q", { jobs: { attempts: 2 } });
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 9 };
  expect(await broker.listQueueStats(call, { omitManaged: true, ...query })).toMatchObject({
    queues: [{ queue: "q", deadLetterQueue: "q.dead" }],
    found: 1,
    queueCount: 2,
  });
});

/** Tests which actions and rejections a node records, in its log output and in the audit queue. */
import { authorizationOf } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { connect, sqsJson } from "../../../test/auth/api-calls.ts";
import { startGuardedNode, TOPOLOGIES } from "../../../test/auth/guarded-node.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { nodeHost } from "../../host/node-host.ts";
import { createLogger } from "../../observe/log.ts";
import { AuditLog, type AuditRecord } from "./audit-log.ts";
import { AuditQueue } from "./audit-queue.ts";

test.each(TOPOLOGIES)(
  "on %s, actions and rejections are recorded in the log and the audit queue, without bodies or secrets",
  async (topology) => {
    await using node = await startGuardedNode({ auditQueue: "audit" }, topology);
    const { url, keys, cluster, lines } = node;
    const admin = { id: "admin", secret: (await keys.create("admin", ["all"], "test")).secret };
    const created = await fetch(`${url}/access/keys`, {
      method: "POST",
      headers: { "content-type": "application/json", authorization: authorizationOf(admin) },
      body: JSON.stringify({ id: "shop", allow: ["send:orders"] }),
    });
    const createdKey: unknown = await created.json();
    const secret = Reflect.get(Object(createdKey), "secret");
    const shop = { id: "shop", secret };
    await connect("createQueue", { queue: "orders" })(url, admin);
    await connect("send", { queue: "orders", messages: [{ text: "private" }] })(url, shop);
    await connect("purgeQueue", { queue: "orders" })(url, shop);
    await sqsJson("ListQueues", {})(url, { id: "shop", secret: "guessed" });
    await connect("listQueues", {})(url, undefined);

    const from = "127.0.0.1";
    const expected = [
      { who: "admin", from, what: "POST /access/keys", on: "shop", answer: "done" },
      { who: "admin", from, what: "createQueue", on: "orders", answer: "done" },
      { who: "shop", from, what: "purgeQueue", on: "orders", answer: "ACCESS_DENIED" },
      { who: "anonymous", from, what: "AmazonSQS.ListQueues", answer: "SignatureDoesNotMatch" },
      {
        who: "anonymous",
        from,
        what: "POST /kqueuey.v1.QueueService/ListQueues",
        answer: "UNAUTHENTICATED",
      },
    ];
    const logged = lines.map((line): unknown => JSON.parse(line));
    expect(logged).toMatchObject(expected);
    const all = { principal: "test", signal: new CallAborter() };
    const records: unknown[] = [];
    await vi.waitFor(async () => {
      const options = { maxMessages: 10, waitMs: 0 };
      const delivery = await cluster.broker.receive(all, "audit", options);
      for (const { body } of delivery.messages)
        records.push(JSON.parse(Buffer.from(body).toString()));
      delivery.written();
      expect(records).toHaveLength(expected.length);
    }, 60_000);
    expect(records).toMatchObject(expected.map((record) => ({ ...record, node: 1 })));
    const everything = JSON.stringify([lines, records]);
    for (const text of ["private", secret, admin.secret, "guessed"]) {
      expect(everything).not.toContain(text);
    }
  },
);

test("behind a trusted proxy, every endpoint records the client's address", async () => {
  const trustedProxies = [{ address: "127.0.0.0", prefix: 8 }];
  await using node = await startGuardedNode({ trustedProxies });
  const headers = { "content-type": "application/json", "x-forwarded-for": "10.0.0.7" };
  const list = "/kqueuey.v1.QueueService/ListQueues";
  await fetch(node.url + list, { method: "POST", headers, body: "{}" });
  for (const path of ["/metrics", "/backup"]) await fetch(node.url + path, { headers });
  const rejected = [`POST ${list}`, "GET /metrics", "GET /backup"];
  const from = "10.0.0.7";
  expect(node.lines.map((line): unknown => JSON.parse(line))).toMatchObject(
    rejected.map((what) => ({ who: "anonymous", from, what })),
  );
  const { secret } = await node.keys.create("shop", ["send:orders"], "test");
  const authorization = authorizationOf({ id: "shop", secret });
  const purge = list.replace("ListQueues", "PurgeQueue");
  const body = JSON.stringify({ queue: "orders" });
  await fetch(node.url + purge, { method: "POST", headers: { ...headers, authorization }, body });
  const denied = { who: "shop", from, what: "purgeQueue", on: "orders", answer: "ACCESS_DENIED" };
  expect(JSON.parse(node.lines.at(-1) ?? "")).toMatchObject(denied);
});

const DENIED = { who: "shop", from: "10.0.0.1", what: "receive", on: "q", answer: "ACCESS_DENIED" };

/** Creates an audit log that collects its records in a list. */
function recordingLog(wallMs: () => number): { audit: AuditLog; records: AuditRecord[] } {
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const audit = new AuditLog({ node: 1, logger, wallMs });
  const records: AuditRecord[] = [];
  audit.sink = (record) => records.push(record);
  return { audit, records };
}

test("a repeated rejection is logged once per ten seconds, with a count", () => {
  let nowMs = 0;
  const { audit, records } = recordingLog(() => nowMs);
  for (let times = 0; times < 1_000; times++) audit.recordRejection(DENIED);
  audit.recordRejection({ ...DENIED, on: "other", what: "x".repeat(10_000) });
  audit.tick();
  expect(records).toMatchObject([{ on: "q" }, { on: "other", what: "x".repeat(200) }]);
  nowMs += 10_000;
  audit.tick();
  expect(records).toHaveLength(3);
  expect(records[2]).toMatchObject({ on: "q", times: 999 });
  for (let client = 0; client < 5_000; client++)
    audit.recordRejection({ ...DENIED, from: `${client}` });
  expect(records).toHaveLength(3 + 1_000);
});

test("a flood of rejections is counted by address and hides no other caller's rejection", () => {
  let nowMs = 0;
  const { audit, records } = recordingLog(() => nowMs);
  const flood = { ...DENIED, who: "anonymous" };
  for (let at = 0; at < 1_500; at++) audit.recordRejection({ ...flood, what: `GET /${at}` });
  for (let at = 0; at < 300; at++) audit.recordRejection({ ...flood, from: `${at}` });
  audit.recordRejection(DENIED);
  expect(records.slice(1_000)).toMatchObject([DENIED]);
  nowMs += 10_000;
  audit.tick();
  const omitted = records.filter(({ answer }) => answer === "omitted");
  expect(omitted).toHaveLength(101);
  expect(omitted[0]).toMatchObject({ who: "anonymous", from: DENIED.from, times: 500 });
  expect(omitted.reduce((sum, { times = 0 }) => sum + times, 0)).toBe(800);
});

test("rejections are still recorded after the clock is set back", () => {
  let nowMs = Date.UTC(2040, 0);
  const { audit, records } = recordingLog(() => nowMs);
  audit.recordRejection(DENIED);
  nowMs = Date.UTC(2026, 0);
  audit.recordRejection(DENIED);
  expect(records).toMatchObject([{ at: "2040-01-01T00:00:00.000Z" }, { on: "q" }]);
});

test("an audit record that is enqueued just as the previous batch completes is sent without waiting for a later record", async () => {
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const record = {
    at: "",
    node: 1,
    who: "shop",
    from: undefined,
    what: "purgeQueue",
    answer: "done",
  };
  for (let microtasks = 0; microtasks < 12; microtasks++) {
    let sent = 0;
    const send = async (_call: unknown, _queue: string, messages: readonly unknown[]) => {
      sent += messages.length;
      return [];
    };
    const createQueue = async () => ({ created: true });
    const queue = new AuditQueue("audit", { send, createQueue }, logger, nodeHost);
    queue.enqueue(record);
    for (let microtask = 0; microtask < microtasks; microtask++) await Promise.resolve();
    queue.enqueue(record);
    await new Promise((resolve) => setImmediate(resolve));
    expect([microtasks, sent]).toEqual([microtasks, 2]);
  }
});

const PEEK = { ...DENIED, what: "peekMessages", answer: "done" };

test("accesses are combined by key, operation and queue, and a stopping node logs their count", () => {
  const lines: unknown[] = [];
  const write = (line: string): number => lines.push(JSON.parse(line));
  const logger = createLogger({ level: "info", format: "json", fields: {}, write });
  const audit = new AuditLog({ node: 1, logger, wallMs: () => 0 });
  const distinct = [{}, { who: "other" }, { what: "findMessages" }, { on: "other" }];
  for (const fields of [...distinct, { from: "10.0.0.2" }, {}])
    audit.recordAccess({ ...PEEK, ...fields });
  audit.close();
  expect(lines).toMatchObject([...distinct, { event: "audit.act", on: "q", times: 2 }]);
  expect(lines.at(-1)).not.toHaveProperty("from");
});

test("a flood of failed peeks is limited and does not hide a successful one", () => {
  const { audit, records } = recordingLog(() => 0);
  for (let at = 0; at < 1_500; at++)
    audit.recordAccess({ ...PEEK, on: `${at}`, answer: "QUEUE_NOT_FOUND" });
  audit.recordAccess(PEEK);
  audit.tick(10_000);
  expect(records.slice(1_000)).toMatchObject([PEEK, { answer: "omitted", times: 500 }]);
});

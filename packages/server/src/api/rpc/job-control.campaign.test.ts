/** Tests JobService and the job control fields of the other services, over Connect and over the stream. */
import {
  type DescMethod,
  fromBinary,
  fromJson,
  type JsonObject,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import {
  decodeErrorPayload,
  FRAME_KIND,
  InspectService,
  JobService,
  METHOD,
  PROTOCOL_VERSION,
  QueueService,
} from "@kqueuey/contract";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";
import { TestClient } from "../../../test/rpc/stream-client.ts";

const METHODS = { ...QueueService.method, ...JobService.method, ...InspectService.method };
type Name = keyof typeof METHODS & keyof typeof METHOD;
/** Returns the response as JSON, or the `error` with its message. */
type Call = (name: Name, request: JsonObject) => Promise<JsonObject>;

let fixture: Awaited<ReturnType<typeof startConnectFixture>>;
beforeEach(async () => {
  fixture = await startConnectFixture();
});
afterEach(async () => {
  expect(fixture.server.faults).toEqual([]);
  await fixture[Symbol.asyncDispose]();
});

const overConnect: Call = async (name, request) => {
  const method: DescMethod = METHODS[name];
  const response = await fetch(`${fixture.server.url}/${method.parent.typeName}/${method.name}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(request),
  });
  const json: JsonObject = Object(await response.json());
  if (!response.ok) return { error: json["message"] ?? "" };
  // Connect also writes the fields that have their defaults. Dropping them makes both transports comparable.
  return Object(toJson(method.output, fromJson(method.output, json)));
};

const overStream: Call = async (name, request) => {
  const { input, output }: DescMethod = METHODS[name];
  const client = new TestClient(fixture.server);
  await client.hello({ protocolVersion: PROTOCOL_VERSION, protocolVersionMin: 1 });
  client.request(1, METHOD[name], (writer) =>
    writer.raw(toBinary(input, fromJson(input, request))),
  );
  const { kind, bytes, payloadStart } = await client.next();
  client.socket.terminate();
  if (kind === FRAME_KIND.error) return { error: decodeErrorPayload(bytes, payloadStart).message };
  return Object(toJson(output, fromBinary(output, bytes.subarray(payloadStart))));
};

function first(response: JsonObject, list: string): JsonObject {
  const items = response[list];
  expect(items, JSON.stringify(response)).toBeInstanceOf(Array);
  return Object(Array.isArray(items) ? items[0] : undefined);
}

describe.each([
  ["Connect", overConnect],
  ["the stream", overStream],
])("job control over %s", (_transport, transport) => {
  const call: Call = (name, request) => transport(name, { queue: "q", ...request });
  const send = async (message: JsonObject): Promise<JsonObject> => {
    const sent = await call("send", { messages: [{ text: "x", ...message }] });
    return { messageId: first(sent, "results")["messageId"] ?? "" };
  };
  const lease = async (queue = "q"): Promise<JsonObject> => ({
    receiptHandle: first(await call("receive", { queue }), "messages")["receiptHandle"] ?? "",
  });
  const setJobs = (jobs: JsonObject): Promise<JsonObject> =>
    call("setQueueAttributes", { attributes: { jobs } });

  beforeEach(async () => {
    await call("createQueue", { queue: "other" });
    await call("createQueue", {
      attributes: { deadLetter: { queue: "other", maximumReceives: 5 } },
    });
  });

  test("job attributes are described as they were set, and an update keeps the absent ones", async () => {
    const limit = { inFlight: 5, rate: { count: 10, perMs: 2_000, burst: 3 } };
    const jobs = {
      retry: { initialMs: 100, maxMs: 900, factor: 1.5, jitterPercent: 0 },
      limit,
      groupLimit: { inFlight: 1 },
      groupOverrides: { groups: { big: limit, exempt: {} } },
      maxMessages: 9,
      deadLetterExpired: true,
      strictPriority: true,
    };
    const described = async (): Promise<unknown> =>
      Object((await call("describeQueue", {}))["attributes"]).jobs;
    expect(await described()).toBeUndefined();
    expect(await setJobs(jobs)).toEqual({});
    expect(await described()).toEqual(jobs);
    await setJobs({
      retry: {},
      groupLimit: {},
      groupOverrides: {},
      maxMessages: 0,
      strictPriority: false,
    });
    expect(await described()).toEqual({ limit, deadLetterExpired: true });
  });

  test("message groups take turns without any setting", async () => {
    const messages = ["a", "a", "a", "b"].map((groupId) => ({ text: "x", groupId }));
    await call("send", { messages });
    const next = async () => first(await call("receive", {}), "messages")["groupId"];
    expect([await next(), await next(), await next()]).toEqual(["a", "b", "a"]);
  });

  test("every view of a parent has its counts, and a reschedule can accept incomplete work", async () => {
    const target = await send({ job: { children: 2 } });
    const parent = { queue: "q", id: target["messageId"] ?? "", index: 0 };
    await send({ job: { parent } });
    const child = first(await call("receive", {}), "messages");
    expect(child).toMatchObject({ hasParent: true });
    const heir = { queue: "other", message: { text: "x", job: { inheritsParent: true } } };
    await call("complete", { receiptHandle: child["receiptHandle"] ?? "", messages: [heir] });
    fixture.clock.advance(500);
    const peeked = first(await call("peekMessages", { queue: "other" }), "messages");
    expect(peeked).toMatchObject({ job: { hasParent: true } });
    await call("cancelMessage", { queue: "other", messageId: peeked["messageId"] ?? "" });
    fixture.clock.advance(500);
    const children = { total: 2, failed: 1, pending: 1, failedIndexes: [0] };
    expect(await call("getResult", target)).toEqual({ status: "waiting", children });
    expect(await call("getResult", { messageIds: [parent.id] })).toMatchObject({
      results: [{ children }],
    });
    expect(await call("explainMessage", target)).toMatchObject({
      reason: "children",
      job: { children, childrenUnchangedMs: expect.any(String) },
    });
    expect(await call("rescheduleMessage", target)).toEqual({
      error: expect.stringContaining("waiting for its children"),
    });
    await call("rescheduleMessage", { ...target, acceptIncomplete: true });
    expect(await call("receive", { packed: true })).toMatchObject({ messages: [{ children }] });
    const late = [{ ...parent, index: 1 }, { ...parent, queue: "no spaces" }, { queue: "q" }];
    const messages = late.map((each) => ({ text: "x", job: { parent: each } }));
    expect(await call("send", { messages })).toMatchObject({
      results: [
        { error: { code: "PARENT_NOT_WAITING" } },
        { error: { message: expect.stringContaining("parent.queue") } },
        { error: { message: expect.stringContaining("must have an index") } },
      ],
    });
  });

  test("a last attempt after crashes is reported as a suspect that requires a claim", async () => {
    await send({});
    const worker = { claimsLastAttempts: true };
    for (let attempt = 1; attempt < 5; attempt++) {
      const response = await call("receive", worker);
      expect([response["requiresClaims"], response["suspects"]]).toEqual([true, undefined]);
      expect(response["crashedTwice"]).toEqual(attempt > 2 ? [0] : undefined);
      const { receiptHandle = "" } = first(response, "messages");
      await call("release", { entries: [{ receiptHandle, crashed: true }] });
    }
    const last = { requiresClaims: true, lastAttempts: [0], suspects: [0], crashedTwice: [0] };
    const request = { packed: true, requestId: "the-last-attempt" };
    expect(await call("receive", { ...worker, ...request })).toMatchObject(last);
    const replayed = await call("receive", request);
    expect(replayed).toMatchObject(last);
    const { receiptHandle = "" } = first(replayed, "messages");
    await call("extend", { entries: [{ receiptHandle, claim: true, visibilityTimeoutMs: 1 }] });
    fixture.clock.advance(100);
    expect(await call("receive", { queue: "other" })).toMatchObject({
      messages: [{}],
    });
  });

  test("a valid batch cap is reported with the next delivery", async () => {
    await send({});
    const entry = { ...(await lease()), postpone: true, batchCap: 1_000 };
    const entries = [{ ...entry, batchCap: 1_001 }, { ...entry, postpone: false }, entry];
    const refused = { error: { message: expect.stringContaining("batch_cap") } };
    expect(await call("release", { entries })).toMatchObject({ results: [refused, refused, {}] });
    expect(await call("receive", { packed: true })).toMatchObject({
      messages: [{ batchCap: 1_000, receiveCount: 1 }],
    });
  });

  test("an acknowledgement can have a large follow-up message", async () => {
    await send({});
    const messages = [{ queue: "other", message: { text: "x".repeat(300_000) } }];
    const response = await call("complete", { ...(await lease()), messages });
    expect(response).toMatchObject({ outcome: "effective" });
  });

  test("a receive reports its pacing in both forms, and whether a message keeps its result", async () => {
    await send({ job: { priority: "high", keepResultMs: 1_000 } });
    expect(await call("describeQueue", {})).toMatchObject({ jobs: { availableHigh: 1 } });
    expect(await call("receive", { packed: true })).toMatchObject({
      pacing: "prioritized",
      messages: [{ keepsResult: true }],
    });
    await setJobs({ limit: { inFlight: 5 } });
    await send({});
    expect(await call("receive", { packed: true })).toMatchObject({ pacing: "limited" });
  });

  test("a waiting message is rescheduled and cancelled by id or by slot", async () => {
    const id = await send({ delayMs: 60_000 });
    await send({ job: { slot: "s" } });
    const later = { slot: "s", delayMs: 60_000 };
    expect(await call("rescheduleMessage", later)).toEqual({ outcome: "rescheduled" });
    expect(await call("rescheduleMessage", id)).toEqual({ outcome: "rescheduled" });
    expect(await call("receive", { maxMessages: 10 })).toMatchObject({ messages: [id] });
    expect(await call("cancelMessage", id)).toEqual({ outcome: "in_flight" });
    expect(await call("cancelMessage", { slot: "s" })).toEqual({ outcome: "cancelled" });
    expect(await call("cancelMessage", { slot: "s" })).toEqual({ outcome: "gone" });
  });

  test("a release takes its delay from the retry policy, and peek and explain show the attempt", async () => {
    await setJobs({ retry: { initialMs: 7_200_000, jitterPercent: 0 } });
    const id = await send({ job: { priority: "low", slot: "s", ttlMs: 86_400_000 } });
    await call("release", {
      entries: [{ ...(await lease()), failure: "boom", useRetryPolicy: true }],
    });
    const job = {
      priority: "low",
      slot: "s",
      expiresInMs: "86400000",
      attempts: [{ number: 1, failure: "boom", failedAtMs: expect.stringMatching(/^\d{13}$/) }],
    };
    expect(await call("explainMessage", id)).toMatchObject({ remainingMs: "7200000", job });
    expect(await call("peekMessages", { state: "all" })).toMatchObject({ messages: [{ job }] });
  });

  test("a release may delay its message for 30 days and hold its group, within the limits", async () => {
    await send({ groupId: "g" });
    const held = await send({ groupId: "g" });
    const entry = { ...(await lease()), delayMs: 86_400_000, holdGroupMs: 60_000 };
    const entries = [
      { ...entry, delayMs: 2_592_000_001 },
      { ...entry, holdGroupMs: 86_400_001 },
      entry,
    ];
    expect(await call("release", { entries })).toMatchObject({
      results: [{ outcome: "error" }, { outcome: "error" }, { outcome: "effective" }],
    });
    expect(await call("explainMessage", held)).toMatchObject({ reason: "limited" });
  });

  test("a dead letter is retried by id", async () => {
    const id = await send({});
    expect(await call("retryMessage", id)).toEqual({ outcome: "not_dead_letter" });
    await call("release", { entries: [{ ...(await lease()), final: true }] });
    expect(await call("retryMessage", id)).toEqual({ outcome: "retried" });
    expect(await call("receive", {})).toMatchObject({ messages: [{ ...id, receiveCount: 1 }] });
  });

  test.each<JsonObject>([{ text: "é" }, { data: "/w==" }, {}])(
    "a long poll gets the progress and then the result %j, and the follow-up is sent once",
    async (result) => {
      const id = await send({ job: { keepResultMs: 60_000 } });
      const receipt = await lease();
      await call("extend", {
        entries: [{ ...receipt, visibilityTimeoutMs: 9_000, progress: "half" }],
      });
      expect(await call("getResult", id)).toEqual({ status: "running", progress: "half" });
      const poll = call("getResult", { ...id, waitMs: 20_000 });
      const messages = [{ queue: "other", message: { text: "next", job: { priority: "high" } } }];
      const complete = { ...receipt, ...result, messages };
      expect(await call("complete", complete)).toEqual({
        outcome: "effective",
        messageIds: [expect.any(String)],
      });
      expect(await call("complete", complete)).toEqual({ outcome: "gone" });
      const { progress: _, ...ended } = await poll;
      expect(ended).toEqual({ status: "done", ...result });
      expect(await call("describeQueue", { queue: "other" })).toMatchObject({
        available: 1,
        jobs: { availableHigh: 1 },
      });
    },
  );

  test("a node that ends its long polls responds to a wait for a result with the current status", async () => {
    const id = await send({ job: { keepResultMs: 60_000 } });
    const poll = call("getResult", { ...id, waitMs: 20_000 });
    // Simulated time is stopped, so only this can end the wait. A stopping node also repeats it.
    const timer = setInterval(() => fixture.node.engine.endPolls(), 5);
    onTestFinished(() => clearInterval(timer));
    expect(await poll).toEqual({ status: "waiting" });
  });

  test("a schedule is put, listed, paused, resumed, run and deleted", async () => {
    const attributes = [{ name: "a", type: "String", text: "b" }];
    const message = {
      text: "tick",
      attributes,
      groupId: "g",
      job: { priority: "low", ttlMs: 5_000 },
    };
    const timing = { cron: "0 3 * * *", timeZone: "Asia/Tokyo", missed: "skip", overlap: "skip" };
    const nightly = { name: "nightly", definition: { ...timing, message } };
    expect(await call("putSchedule", nightly)).toMatchObject({
      outcome: "created",
      schedule: nightly,
    });
    const often = { name: "often", definition: { everyMs: 60_000, message: { data: "/w==" } } };
    await call("putSchedule", often);
    const replaced = { ...nightly, name: "often", onlyIfMissing: true };
    expect(await call("putSchedule", replaced)).toMatchObject({
      outcome: "unchanged",
      schedule: often,
    });
    const page = await call("listSchedules", { limit: 1 });
    expect(page).toMatchObject({ schedules: [nightly], nextAfter: "nightly" });
    expect(first(page, "schedules")["nextRunsMs"]).toHaveLength(5);
    expect(await call("listSchedules", { after: "nightly" })).toMatchObject({ schedules: [often] });

    const named = { name: "nightly" };
    expect(await call("pauseSchedule", named)).toEqual({ changed: true });
    expect(await call("pauseSchedule", named)).toEqual({});
    expect(await call("listSchedules", named)).toMatchObject({ schedules: [{ isPaused: true }] });
    expect(await call("resumeSchedule", named)).toEqual({ changed: true });
    const id = await call("runSchedule", named);
    expect(await call("receive", {})).toMatchObject({ messages: [{ ...id, groupId: "g" }] });
    expect(await call("deleteSchedule", named)).toEqual({ changed: true });
    expect(await call("runSchedule", named)).toEqual({ error: expect.stringContaining("nightly") });
  });

  const followUp = { queue: "other", message: { text: "x" } };
  test.each<[Name, string, JsonObject]>([
    ["cancelMessage", "a message_id or a slot", {}],
    ["rescheduleMessage", "a message_id or a slot", {}],
    ["getResult", "not both", { messageId: "a", messageIds: ["b"] }],
    ["getResult", "message_ids", { messageIds: Array.from({ length: 65 }, String) }],
    ["getResult", "wait_ms", { messageId: "00000000-0000-4000-8000-000000000000", waitMs: 20_001 }],
    ["complete", "messages[1].message is missing", { messages: [followUp, { queue: "q" }] }],
    [
      "complete",
      "messages[0].message: the body is empty",
      { messages: [{ ...followUp, message: {} }] },
    ],
    ["complete", "queue name", { messages: [{ ...followUp, queue: "no spaces" }] }],
    ["complete", "101 follow-up messages", { messages: Array(101).fill(followUp) }],
    ["putSchedule", "either cron or every_ms", { name: "s" }],
    ["putSchedule", "definition.message is missing", { name: "s", definition: { everyMs: 1_000 } }],
    ["getQueueHistory", "queue name", { queue: "no spaces" }],
  ])("an invalid %s fails with an error that says %j", async (name, text, request) => {
    expect(await call(name, request)).toEqual({ error: expect.stringContaining(text) });
  });
});

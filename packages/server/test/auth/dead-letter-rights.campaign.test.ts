/** Tests that a selection of dead letters reveals and changes only what the caller's rights cover. */
import type { JsonObject } from "@bufbuild/protobuf";
import { authorizationOf } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { DeadLetterBench } from "../dead-letter-bench.ts";
import { context, message } from "../partition-bench.ts";
import { pathOf } from "./api-calls.ts";
import { startGuardedNode } from "./guarded-node.ts";

const DENIED = { code: "permission_denied" };

/** The queues `own` and `secret` each have a letter in the store `own-failed`. */
async function open() {
  const node = await startGuardedNode();
  onTestFinished(() => node[Symbol.asyncDispose]());
  const bench = new DeadLetterBench(node.cluster);
  await bench.share("own-failed", ["own", "secret"]);
  await bench.kill("own", ["mine"]);
  const [secretId = ""] = await bench.kill("secret", ["theirs"]);
  let keys = 0;
  const withRights = async (...rights: string[]) => {
    const key = await node.keys.create(`key${keys++}`, rights, "test");
    return async (method: string, body: JsonObject): Promise<JsonObject> => {
      const response = await fetch(node.url + pathOf(method), {
        method: "POST",
        headers: { "content-type": "application/json", authorization: authorizationOf(key) },
        body: JSON.stringify(body),
      });
      return Object(await response.json());
    };
  };
  const select = async (request: { source: string } | { store: string }): Promise<JsonObject> => {
    const { store, source, token } = await bench.select(request);
    return { store, token, ...(source !== undefined && { source }) };
  };
  return { node, bench, secretId, withRights, select };
}

test("a description names only visible sources, and needs a right on the store", async () => {
  const { withRights } = await open();
  const tenant = await withRights("watch:own*");
  const held = await tenant("DescribeDeadLetters", { queue: "own-failed" });
  expect(held).toMatchObject({ count: 2, sources: [{ kind: "hidden" }, { source: "own" }] });
  const refusal = await tenant("DescribeDeadLetters", { queue: "own-failed", isForPurge: true });
  expect(refusal).toMatchObject({ code: "invalid_argument" });
  const health = await tenant("GetQueueHealth", {});
  expect(JSON.stringify([held, refusal, health])).not.toContain("secret");
  for (const source of ["secret", "missing"])
    expect(await tenant("DescribeDeadLetters", { source, store: "own-failed" })).toMatchObject(
      DENIED,
    );

  const withoutStore = await withRights("watch:own");
  expect(await withoutStore("DescribeDeadLetters", { queue: "own" })).toMatchObject(DENIED);
  expect(await withoutStore("ListQueueStats", { queues: ["own"] })).toMatchObject({
    queues: [{ deadLetters: 0, hasExactDeadLetters: false }],
  });
});

test("a selection grants no right on its store", async () => {
  const { withRights, select, secretId, bench } = await open();
  const selection = await select({ store: "own-failed" });
  const call = await withRights("manage:own", "receive:own", "watch:own-failed");
  for (const method of ["PeekMessages", "StartMoveTask", "DeleteDeadLetters"])
    expect(await call(method, { selection })).toMatchObject(DENIED);
  for (const method of ["CancelMessage", "RetryMessage"])
    expect(await call(method, { selection, messageId: secretId })).toMatchObject(DENIED);
  expect(await bench.stored("own-failed")).toHaveLength(2);
});

test.each(["manage", "receive"])(
  "the right %s allows a deletion, which is audited",
  async (right) => {
    const { node, withRights, select } = await open();
    const call = await withRights(`${right}:own-failed`);
    const selection = await select({ source: "own" });
    expect(await call("DeleteDeadLetters", { selection })).toEqual({ deleted: 1, left: [] });
    expect(node.lines.filter((line) => line.includes("deleteDeadLetters"))).toEqual([
      expect.stringMatching(/"own-failed".*"source":"own"/),
    ]);
  },
);

test("a redrive leaves the letters whose source denies the caller's sends", async () => {
  const { bench, withRights, select, secretId } = await open();
  const Statement = { Effect: "Deny", Principal: "*", Action: "sqs:SendMessage" };
  const changes = { attributes: {}, extra: { Policy: JSON.stringify({ Statement }) } };
  await bench.run((api) => api.setQueueAttributes(context(), "secret", changes));
  const call = await withRights("manage:own*");
  const selection = await select({ store: "own-failed" });
  const single = await call("RetryMessage", { selection, messageId: secretId });
  expect(single).toMatchObject(DENIED);
  expect(JSON.stringify(single)).not.toContain("secret");
  expect(await call("StartMoveTask", { selection, destination: "secret" })).toMatchObject(DENIED);
  await call("StartMoveTask", { selection });
  bench.awaitTransfers();
  expect(await call("ListMoveTasks", { queue: "own-failed" })).toMatchObject({
    tasks: [{ status: "completed", moved: "1", left: [{ reason: "not_allowed", count: "1" }] }],
  });
  expect(await bench.stored("own-failed")).toEqual(["theirs"]);
});

test("a copy returns to its subscribed queue only if the caller may send to it", async () => {
  const { bench, withRights, select } = await open();
  await bench.createTopic("t");
  await bench.subscribe("t", "subscriber", { deadLetterQueue: "own-failed" });
  await bench.publishEach("t", ["copy"]);
  bench.awaitTransfers();
  await bench.create("subscriber");
  const { messages } = await bench.call("peekMessages", { queue: "own-failed", search: "copy" });
  const messageId = messages[0]?.messageId ?? "";
  const selection = await select({ store: "own-failed" });
  const call = await withRights("manage:own*");
  expect(await call("RetryMessage", { selection, messageId })).toMatchObject(DENIED);
  await call("StartMoveTask", { selection });
  bench.awaitTransfers();
  expect(await bench.stored("own-failed")).toEqual(["copy"]);
  const sender = await withRights("manage:own*", "send:subscriber");
  expect(await sender("RetryMessage", { selection, messageId })).toEqual({ outcome: "retried" });
});

/** The managed queue of `jobs` has a job that has failed, and a message that was sent to it directly. */
async function openManaged() {
  const opened = await open();
  const { bench } = opened;
  await bench.call("createQueue", { queue: "jobs" });
  await bench.kill("jobs", ["failed"]);
  const [sent] = await bench.send("jobs.dead", [message("sent")]);
  return { ...opened, messageId: sent?.messageId ?? "" };
}

test("a key with rights only on a managed queue cannot put a new message into its owner", async () => {
  const { bench, withRights, select, messageId } = await openManaged();
  const call = await withRights("manage:*.dead");
  expect(await call("RetryMessage", { queue: "jobs.dead", messageId })).toMatchObject(DENIED);
  await call("StartMoveTask", { selection: await select({ store: "jobs.dead" }) });
  bench.awaitTransfers();
  expect(await bench.stored("jobs")).toEqual(["failed"]);
  const manager = await withRights("manage:jobs");
  expect(await manager("RetryMessage", { queue: "jobs", messageId })).toEqual({
    outcome: "retried",
  });
});

test("a key with rights only on a managed queue can redrive it by its name", async () => {
  const { bench, withRights } = await openManaged();
  const call = await withRights("manage:*.dead");
  const { selection = {} } = await call("DescribeDeadLetters", { queue: "jobs.dead" });
  expect(await call("StartMoveTask", { selection })).toHaveProperty("taskId");
  bench.awaitTransfers();
  expect(await call("ListMoveTasks", { queue: "jobs.dead" })).toMatchObject({
    tasks: [{ status: "completed", moved: "1", left: [{ reason: "not_allowed", count: "1" }] }],
  });
});

test("cancelling a group needs the right receive on the queue and on its store, and is audited", async () => {
  const { node, bench, withRights } = await open();
  await bench.send("own", [message("dead", { groupId: "acme" })]);
  await bench.failAll("own");
  await bench.send("own", [message("live", { groupId: "acme" })]);
  const request = { queue: "own", groupId: "acme", deadLetters: true };
  for (const rights of [["send:own*"], ["inspect:own*"], ["receive:own", "watch:own-failed"]])
    expect(await (await withRights(...rights))("CancelMessages", request)).toMatchObject(DENIED);
  expect(await bench.stored("own")).toEqual(["live"]);
  const call = await withRights("receive:own*");
  const { cursor = "" } = await call("CancelMessages", request);
  const withoutStore = await withRights("receive:own");
  expect(await withoutStore("CancelMessages", { ...request, cursor })).toMatchObject(DENIED);
  expect(await call("CancelMessages", { ...request, cursor })).toMatchObject({ cancelled: 1 });
  expect(await bench.stored("own-failed")).toEqual(["mine", "theirs"]);
  const audited = /"cancelMessages".*"own".*"groupId":"acme","deadLetters":true.*"done"/;
  expect(node.lines.filter((line) => audited.test(line))).toHaveLength(2);
});

test("a subscription's store needs a right only if it has letters of the queue", async () => {
  const { bench, withRights } = await open();
  await bench.create("foreign");
  await bench.createTopic("t");
  for (const queue of ["own", "own-late"])
    await bench.subscribe("t", queue, { deadLetterQueue: "foreign" });
  await bench.publish("t", [message("m", { groupId: "acme" })]);
  bench.awaitTransfers();
  await bench.create("own-late");
  const call = await withRights("receive:own*");
  const request = { groupId: "acme", deadLetters: true };
  const { cursor = "" } = await call("CancelMessages", { ...request, queue: "own" });
  expect(await call("CancelMessages", { ...request, queue: "own", cursor })).toMatchObject({
    cursor: "",
  });
  const refusal = await call("CancelMessages", { ...request, queue: "own-late" });
  expect(refusal).toMatchObject(DENIED);
  expect(JSON.stringify(refusal)).not.toContain("foreign");
  expect((await bench.describe("foreign")).available).toBe(1);
});

test("an earlier store with letters of the queue needs a right, and no refusal reveals it", async () => {
  const { bench, withRights } = await open();
  await bench.send("own", [message("dead", { groupId: "acme" })]);
  await bench.failAll("own");
  await bench.create("next");
  await bench.set("own", { deadLetter: { queue: "next", maximumReceives: 1 } });
  await bench.send("own", [message("live", { groupId: "acme" })]);
  const request = { queue: "own", groupId: "acme", deadLetters: true };
  const withoutStore = await withRights("receive:own", "receive:next");
  const first = await withoutStore("CancelMessages", request);
  expect(first).toMatchObject(DENIED);
  const watcher = await withRights("receive:own", "receive:next", "watch:own-failed");
  expect(JSON.stringify(await watcher("CancelMessages", request))).toContain("own-failed");
  const call = await withRights("receive:own*", "receive:next");
  const { cursor = "" } = await call("CancelMessages", request);
  const refusal = await withoutStore("CancelMessages", { ...request, cursor });
  expect(refusal).toMatchObject(DENIED);
  expect(JSON.stringify([first, refusal])).not.toContain("own-failed");
  expect(await bench.stored("own")).toEqual(["live"]);
});

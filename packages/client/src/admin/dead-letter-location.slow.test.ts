/** Tests which dead letters the name of a queue stands for, and their counts. */
import { expect, test } from "vitest";
import { deadLetter, startJobCluster } from "../../test/job-cluster.ts";
import type { NewQueueAttributes } from "../index.ts";
import { readerOf } from "./admin-reader.ts";
import {
  amountIn,
  countDeadLetters,
  locateDeadLetters,
  tallyDeadLetters,
} from "./dead-letter-location.ts";

const SHARED = { deadLetter: { queue: "other", maximumReceives: 1 } };

async function start(attributes: NewQueueAttributes) {
  const cluster = await startJobCluster(attributes);
  const reader = readerOf(cluster.client, new AbortController().signal);
  return { ...cluster, reader, locate: (queue: string) => locateDeadLetters(reader, queue) };
}

test("a queue is a store while a source names it, or while it starts with a dead letter", async () => {
  const cluster = await start({ attempts: 1 });
  const { client, locate } = cluster;
  expect(await locate("other")).toEqual({ store: "other.dead", source: "other" });
  await client.setQueueAttributes("q", SHARED);
  expect(await locate("q")).toEqual({ store: "other", source: "q" });
  expect(await locate("other")).toEqual({ store: "other" });
  await deadLetter(cluster, "q", ["a"]);
  await client.setQueueAttributes("q", { deadLetter: null });
  expect(await locate("other")).toEqual({ store: "other" });
});

test("a store whose attempts a user has chosen stands for its own dead letters", async () => {
  const { client, locate } = await start(SHARED);
  await client.setQueueAttributes("other", { attempts: 3 });
  expect(await locate("other")).toEqual({ store: "other.dead", source: "other" });
});

test("a store whose attempts are turned off stands for the dead letters that it stores", async () => {
  const { client, locate } = await start(SHARED);
  await client.setQueueAttributes("other", { attempts: 0 });
  expect(await locate("other")).toEqual({ store: "other" });
});

test("an attribute of a live job does not make a queue a store, even after its attempts are turned off", async () => {
  const { client, locate } = await start({ attempts: 1 });
  await client.queue("other").send({ body: "live", attributes: { DeadLetterSource: "q" } });
  expect(await locate("other")).toEqual({ store: "other.dead", source: "other" });
  await client.setQueueAttributes("other", { attempts: 0 });
  expect(await locate("other")).toEqual({ store: "other.dead" });
});

test("an attribute of a live job does not make a queue a store if it has never had attempts", async () => {
  const { client, locate } = await start({ attempts: 0 });
  await client.queue("q").send({ body: "live", attributes: { DeadLetterSource: "other" } });
  expect(await locate("q")).toBeUndefined();
});

test("the dead letters that remain after attempts is turned off are found and listed", async () => {
  const cluster = await start({ attempts: 1 });
  const { client, locate } = cluster;
  await deadLetter(cluster, "q", ["a"]);
  await client.setQueueAttributes("q", { attempts: 0 });
  expect(await locate("q")).toEqual({ store: "q.dead" });
  const page = await client.peekMessages("q", { state: "dead" });
  expect(page).toMatchObject({ queue: "q.dead", messages: [{ text: "a" }] });
  await client.createQueue("endless", { attributes: { attempts: 0 } });
  expect(await locate("endless")).toBeUndefined();
  await expect(client.peekMessages("endless", { state: "dead" })).rejects.toThrow("no dead-letter");
});

test("a count leaves out the other messages of a shared store, and is a bound if some are unread", async () => {
  const cluster = await start(SHARED);
  const { client, reader } = cluster;
  await client.createQueue("second", { attributes: SHARED });
  await client.queue("other").send("live");
  await deadLetter(cluster, "q", ["a", "b"]);
  await deadLetter(cluster, "second", Array(101).fill("c"));
  const count = (source?: string) =>
    countDeadLetters(reader, { store: "other", ...(source !== undefined && { source }) });
  expect(await count("q")).toEqual({ count: 2, isExact: true });
  expect(await count()).toEqual({ count: 103, isExact: true });
  const partial = await tallyDeadLetters(reader, { queue: "other", size: 104 }, 100);
  expect(amountIn(partial, "q")).toEqual({ count: 6, isExact: false });
});

test("a caller that knows whether a queue is named as a store causes no listing of all queues", async () => {
  const { reader } = await start(SHARED);
  const listQueueStats = () => Promise.reject(new Error("listed all queues"));
  const locate = (isNamed: boolean) =>
    locateDeadLetters({ ...reader, listQueueStats }, "other", () => Promise.resolve(isNamed));
  expect(await locate(true)).toEqual({ store: "other" });
  expect(await locate(false)).toEqual({ store: "other.dead", source: "other" });
});

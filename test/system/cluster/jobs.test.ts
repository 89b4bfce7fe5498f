/**
 * Tests the job features together, as an application uses them: on a partitioned queue, through the edges of a
 * follower, with access keys that are limited to the queue, and across a backup and a restore.
 */
import { once } from "node:events";
import { type ClusterClient, createAdminClient, createClient, Postpone } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { type AccessKey, edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { call, listAt, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { ADMIN, backUpAndRestore, SECURED } from "./secured-cluster.ts";

const QUEUE = "invoices";
const GROUP = "müller";
const DAY_MS = 86_400_000;
const JOB = { groupId: GROUP, keepResultMs: 3_600_000 };
const REMINDER = { ...JOB, body: "reminder", key: "reminder for müller", delayMs: 90 * DAY_MS };
const POLL = { timeout: 60_000 };

type Role = "producer" | "consumer" | "operator";

/** The clients of an application. `inspect` calls the InspectService with the consumer's key, as the console does. */
interface Application extends Record<Role, ClusterClient> {
  inspect(method: string, request?: object): Promise<unknown>;
}

/** The ids of the messages that are unfinished or dead when the backup is taken. */
type Backlog = Record<"reminder" | "postponed" | "dead" | "abandoned", string>;

test("job features work together through a secured follower, and survive a backup and a restore", async () => {
  const source = await startCluster(SECURED);
  const keys = await createQueueAndKeys(source);
  const before = await connect(source, await findFollower(source), keys);
  const backlog = await runJobs(before);
  const history = await checkState(before, backlog);

  const after = await connect(await backUpAndRestore(source), 1, keys);
  expect(await checkState(after, backlog)).toEqual(history);
  await finishBacklog(after, backlog);
});

test("a job is unique until it ends, through a secured follower and after a restore", async () => {
  const source = await startCluster(SECURED);
  const keys = await createQueueAndKeys(source);
  const before = await connect(source, await findFollower(source), keys);
  const jobOf = (slot: string) => ({ ...JOB, body: slot, slot, replace: false });
  const jobs = [..."abcdefgh"].map(jobOf);
  const sendAll = (client: ClusterClient) =>
    Promise.all(jobs.map((job) => client.queue(QUEUE).send(job)));
  const producer = before.producer.queue(QUEUE);
  const consumer = before.consumer.queue(QUEUE);
  const receive = () =>
    consumer.receive({ maxMessages: 1, waitMs: 20_000, visibilityTimeoutMs: 600_000 });

  const calls = Promise.all([1, 2, 3].map(() => producer.call(jobOf("shared"))));
  // The client keeps the order of the sends to a slot, so all calls have been sent when this one returns.
  const { messageId } = await producer.send(jobOf("shared"));
  await consumer.complete((await receive())[0] ?? "", { result: 7 });
  const shared = { messageId, status: "done", data: 7 };
  expect(await calls).toMatchObject([shared, shared, shared]);

  // A key that may only send cannot read the result of another key's job by joining it.
  const foreign = await before.operator.queue(QUEUE).send({ ...jobOf("foreign"), delayMs: DAY_MS });
  const outcomeOf = (result: Promise<{ status: string }>) =>
    result.then(
      ({ status }) => status,
      ({ code }) => code,
    );
  const byId = await outcomeOf(producer.result(foreign.messageId));
  expect(byId).not.toBe("waiting");
  expect(await outcomeOf(producer.result({ slot: "foreign" }))).toBe(byId);
  await expect(producer.call(jobOf("foreign"))).rejects.toMatchObject({ code: "ACCESS_DENIED" });

  const duplicates = (await sendAll(before.producer)).map((sent) => ({ ...sent, duplicate: true }));
  await consumer.release(await receive(), { delayMs: 600_000 });
  expect(await receive()).toHaveLength(1);
  expect(await sendAll(before.operator)).toEqual(duplicates);
  expect(await producer.result({ slot: "shared" })).toMatchObject(shared);

  const after = await connect(await backUpAndRestore(source), 1, keys);
  expect(await sendAll(after.producer)).toEqual(duplicates);
  expect(await after.producer.queue(QUEUE).result({ slot: "shared" })).toMatchObject(shared);
  for (const { slot } of jobs)
    await after.operator.queue(QUEUE).reschedule({ slot }, { delayMs: 0 });
  const worker = after.consumer.queue(QUEUE).work(({ text }) => text);
  for (const { slot } of jobs)
    expect(await after.producer.queue(QUEUE).result({ slot }, { waitMs: 60_000 })).toMatchObject({
      data: slot,
    });
  await worker.stop();
  expect((await sendAll(after.producer)).filter(({ duplicate }) => duplicate)).toEqual([]);
});

async function createQueueAndKeys({ endpoints }: Cluster): Promise<Record<Role, AccessKey>> {
  const admin = createAdminClient({ endpoints, accessKey: ADMIN });
  const createKey = async (id: Role, ...rights: string[]): Promise<AccessKey> => {
    const allow = rights.map((right) => `${right}:${QUEUE}`);
    return { id, secret: (await admin.createKey(id, { allow })).secret };
  };
  const producer = await createKey("producer", "send");
  const consumer = await createKey("consumer", "receive");
  const operator = await createKey("operator", "manage", "send", "receive");
  await using client = createClient({ endpoints, accessKey: operator });
  const attributes = { partitions: 2, attempts: 2, historyMs: DAY_MS, retry: { initialMs: 10 } };
  await client.createQueue(QUEUE, { attributes });
  return { producer, consumer, operator };
}

/** Returns a node that leads neither partition of the queue. */
async function findFollower(cluster: Cluster): Promise<number> {
  const options = { accessKey: ADMIN };
  const queue = await call(cluster.url(1), "QueueService/DescribeQueue", { queue: QUEUE }, options);
  const groups = listAt(queue, "partitions").map((each) => numberAt(each, "raftGroup"));
  const leaders = await Promise.all(groups.map((group) => cluster.leader({ group })));
  expect(leaders).toHaveLength(2);
  return cluster.running.find((id) => !leaders.includes(id)) ?? 0;
}

async function connect(
  cluster: Cluster,
  node: number,
  keys: Record<Role, AccessKey>,
): Promise<Application> {
  await edgesOf(cluster, node, 1);
  const url = cluster.url(node);
  const clientOf = (role: Role): ClusterClient => {
    const client = createClient({ endpoints: [url], accessKey: keys[role], discover: false });
    onTestFinished(() => client.close());
    return client;
  };
  return {
    producer: clientOf("producer"),
    consumer: clientOf("consumer"),
    operator: clientOf("operator"),
    inspect: (method, request) =>
      call(
        url,
        `InspectService/${method}`,
        { queue: QUEUE, ...request },
        { accessKey: keys.consumer },
      ),
  };
}

async function runJobs(application: Application): Promise<Backlog> {
  const jobs = application.producer.queue(QUEUE);
  const send = async (body: string) => (await jobs.send({ ...JOB, body })).messageId;
  const deliveries: Record<string, string[]> = {};
  const worker = application.consumer.queue(QUEUE).work(
    async ({ text, attempt, isLastAttempt }, context) => {
      const seen = [...(deliveries[text] ?? []), isLastAttempt ? "last" : `${attempt}`];
      deliveries[text] = seen;
      if (text === "broken") throw new Error("the printer is offline");
      if (text === "early" && seen.length < 4) throw new Postpone({ delayMs: 10 });
      if (text === "postponed") throw new Postpone({ delayMs: 20 * DAY_MS });
      if (text === "endless") await once(context.signal, "abort");
      return `printed ${text}`;
    },
    { onError: () => undefined },
  );

  const endless = await send("endless");
  await until(() => deliveries["endless"], { what: "the endless job to start" });
  expect(await jobs.cancel(endless)).toBe("in_flight");
  expect(await jobs.cancel(endless, { running: true })).toBe("cancelled");

  const postponed = await send("postponed");
  expect(await jobs.call({ ...JOB, body: "early" })).toMatchObject({ data: "printed early" });
  await expect(jobs.receive()).rejects.toMatchObject({ code: "ACCESS_DENIED" });

  const dead = await send("broken");
  await waitForDeadLetter(application, dead);
  await application.operator.redrive(QUEUE);
  await expect.poll(() => deliveries["broken"], POLL).toEqual(["1", "last", "1", "last"]);
  await waitForDeadLetter(application, dead);

  await jobs.send(REMINDER);
  expect(await jobs.cancel({ key: REMINDER.key })).toBe("cancelled");
  const { messageId: reminder } = await jobs.send(REMINDER);

  await expect.poll(() => jobs.result(endless), POLL).toMatchObject({ status: "cancelled" });
  await worker.stop();
  expect(deliveries).toMatchObject({
    endless: ["1"],
    postponed: ["1"],
    early: ["1", "1", "1", "1"],
  });

  // This job is cancelled but still leased in the backup, so the restore must not make it available again.
  const { messageId: abandoned } = await jobs.send({
    body: "abandoned",
    keepResultMs: JOB.keepResultMs,
  });
  await application.consumer.queue(QUEUE).receive({ waitMs: 20_000, visibilityTimeoutMs: 600_000 });
  expect(await jobs.cancel(abandoned, { running: true })).toBe("cancelled");
  return { reminder, postponed, dead, abandoned };
}

async function waitForDeadLetter({ consumer }: Application, id: string): Promise<void> {
  await expect
    .poll(() => consumer.peekMessages(QUEUE, { state: "dead" }), POLL)
    .toMatchObject({ messages: [{ id, text: "broken", groupId: GROUP }] });
}

/** Checks the state that `runJobs` leaves, and returns the history of the message group. */
async function checkState(application: Application, backlog: Backlog): Promise<unknown> {
  const { producer, consumer } = application;
  await waitForDeadLetter(application, backlog.dead);
  expect(await producer.queue(QUEUE).result(backlog.dead)).toMatchObject({ status: "dead" });
  expect(await producer.queue(QUEUE).send(REMINDER)).toMatchObject({ messageId: backlog.reminder });
  expect(await consumer.describeQueue(QUEUE)).toMatchObject({
    attributes: { partitions: 2, attempts: 2, historyMs: DAY_MS },
    available: 0,
    delayed: 2,
  });
  const delayed = await consumer.peekMessages(QUEUE, { state: "delayed" });
  const days = delayed.messages.map(({ text, remainingMs = 0 }) => [
    text,
    Math.round(remainingMs / DAY_MS),
  ]);
  expect(Object.fromEntries(days)).toEqual({ postponed: 20, reminder: 90 });
  expect(await application.inspect("ListMessageGroups")).toMatchObject({
    groups: [{ groupId: GROUP, messages: 2 }],
  });

  const search = async (text: string) =>
    listAt(
      await application.inspect("PeekMessages", { state: "finished", search: text }),
      "messages",
    );
  expect(await search("printer")).toHaveLength(2);
  expect(await search("MÜLLER")).toHaveLength(5);
  const { messages } = await consumer.peekMessages(QUEUE, { state: "finished" });
  const records = messages.filter(({ groupId }) => groupId === GROUP);
  expect(records.map(({ text, finished }) => `${text} ${finished?.outcome}`).sort()).toEqual([
    "broken dead",
    "broken dead",
    "early done",
    "endless cancelled",
    "reminder cancelled",
  ]);
  return records.map(({ id, finished, job }) => {
    // A record stores only the worker of its last attempt. The leader's memory has the workers of the others.
    const attempts = job?.attempts.map((each, at) =>
      at === job.attempts.length - 1 ? each : { ...each, worker: undefined },
    );
    return { id, finished, job: job && { ...job, attempts } };
  });
}

async function finishBacklog(
  { producer, consumer, operator }: Application,
  backlog: Backlog,
): Promise<void> {
  const jobs = producer.queue(QUEUE);
  const worker = consumer.queue(QUEUE).work(({ text, attempt }) => `${text} ${attempt}`);
  expect(await jobs.cancel({ key: REMINDER.key })).toBe("cancelled");
  await consumer.queue(QUEUE).reschedule(backlog.postponed, { delayMs: 0 });
  await operator.redrive(QUEUE);
  const ids = [backlog.dead, backlog.postponed, backlog.reminder, backlog.abandoned];
  await expect
    .poll(() => Promise.all(ids.map((id) => jobs.result(id))), POLL)
    .toMatchObject([
      { data: "broken 1" },
      { data: "postponed 1" },
      { status: "cancelled" },
      { status: "cancelled" },
    ]);
  await worker.stop();
  expect(worker.stats().completed).toBe(2);
}

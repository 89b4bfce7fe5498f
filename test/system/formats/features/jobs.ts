/** Defines the job control state that the fixtures hold from feature level 6. */
import assert from "node:assert/strict";
import { until } from "../../harness/until.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

const STACK = "    at print (printer.js:1:1)";

/** A queue with a history and a managed dead-letter queue, whose dead letter has a slot and was redriven once. */
export const HISTORY: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { historyMs: DAY_MS, attempts: 1 } });
    const queue = client.queue(name);
    await queue.send("succeeds");
    await drain(queue, 1);
    const { messageId } = await queue.send({ body: "fails", slot: "s", ttlMs: DAY_MS });
    const error = Object.assign(new Error("boom"), { stack: `Error: boom\n${STACK}` });
    const worker = queue.work(() => Promise.reject(error), {
      retryDelayMs: () => 0,
      onError: () => undefined,
    });
    const untilDead = (times: number): Promise<boolean> =>
      until(
        async () =>
          worker.stats().failed === times &&
          (await client.describeQueue(`${name}.dead`)).available === 1,
        { what: "the message to become a dead letter" },
      );
    await untilDead(1);
    await client.redrive(name);
    await untilDead(2);
    await worker.stop();
    return [messageId];
  },

  async check({ client, name, notes: [messageId = ""] }) {
    const { attributes } = await client.describeQueue(name);
    assert.deepEqual([attributes.historyMs, attributes.attempts], [DAY_MS, 1]);
    const { messages } = await client.peekMessages(name, { state: "finished" });
    assert.deepEqual(
      messages.map(({ text, finished }) => `${text} ${finished?.outcome}`),
      ["fails dead", "fails dead", "succeeds done"],
    );
    assert.ok(messages.every(({ finished }) => finished?.worker !== undefined));
    assert.match(messages[0]?.job?.attempts.at(-1)?.stack ?? "", /printer\.js:1:1/);
    assert.equal(await client.queue(name).redrive(messageId), "redriven");
    const [retried] = (await client.peekMessages(name)).messages;
    assert.deepEqual([retried?.id, retried?.job?.slot], [messageId, "s"]);
  },
};

/** A partitioned queue with schedules, a manual run, a replaced slot, a held group and a rate-limited group. */
export const PARTITIONED_JOBS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { maxMessages: 9 } });
    const groupOverrides = { slow: { rate: { count: 1, perMs: 7 * DAY_MS } } };
    await client.setQueueAttributes(name, { partitions: 2, maxMessages: null, groupOverrides });
    const queue = client.queue(name);
    await queue.send({ body: "held", groupId: "held" });
    await (await takeOne(queue)).release({ holdGroupMs: DAY_MS });
    await queue.sendBatch(["first", "limited"].map((body) => ({ body, groupId: "slow" })));
    await drain(queue, 1);
    const replaced = await queue.send({ body: "old", slot: "s", keepResultMs: DAY_MS });
    await queue.send({ body: "new", slot: "s", key: "k" });
    await queue.putSchedule("every July", {
      cron: "30 0 3 1 7 *",
      timeZone: "Europe/Berlin",
      overlap: "skip",
      message: "tick",
    });
    await queue.runSchedule("every July");
    await queue.putSchedule("paused", { everyMs: DAY_MS, message: "tock" });
    await queue.pauseSchedule("paused");
    return [replaced.messageId];
  },

  async check({ client, name, notes: [replacedId = ""] }) {
    const queue = client.queue(name);
    const { schedules } = await queue.listSchedules();
    assert.deepEqual(
      schedules.map((each) => [each.name, each.isPaused, each.lastRunMs !== undefined]),
      [
        ["every July", false, true],
        ["paused", true, false],
      ],
    );
    assert.equal(schedules[0]?.nextRunsMs[0], Date.UTC(2026, 6, 1, 1, 0, 30));
    assert.equal((await queue.result(replacedId)).status, "cancelled");
    assert.equal((await queue.send({ body: "duplicate", slot: "s", key: "k" })).duplicate, true);
    assert.equal((await queue.send({ body: "newest", slot: "s" })).replaced, true);
    await queue.runSchedule("paused");
    assert.deepEqual(textsOf(await drain(queue, 3)).toSorted(), ["newest", "tick", "tock"]);
  },
};

/** A postponed job, a cancelled lease, a backoff after an expired lease, a long delay and a cancelled key. */
export const CHANGED_JOBS: Feature = {
  async write({ client, name }) {
    const retry = { initialMs: DAY_MS, maxMs: DAY_MS, jitterPercent: 0 };
    await client.createQueue(name, { attributes: { retry } });
    const queue = client.queue(name);
    await queue.send("expired");
    await queue.receive({ visibilityTimeoutMs: 1_000 });
    await queue.send("postponed");
    await (await takeOne(queue)).release({ postpone: true, delayMs: 20 * DAY_MS });
    await queue.send("running");
    const running = await takeOne(queue);
    await queue.cancel(running.id, { running: true });
    await queue.send({ body: "late", key: "late", delayMs: 100 * DAY_MS });
    await queue.reschedule({ key: "late" }, { delayMs: 300 * DAY_MS });
    await queue.send({ body: "cancelled", key: "freed" });
    await queue.cancel({ key: "freed" });
    await until(async () => (await client.describeQueue(name)).delayed === 3, {
      what: "the short lease to expire",
    });
    return [running.receiptHandle];
  },

  async check({ client, name, notes, isRestored }) {
    const queue = client.queue(name);
    const { messages } = await client.peekMessages(name, { state: "delayed" });
    assert.deepEqual(
      messages.map(({ text, attempts, remainingMs = 0 }) => [
        text,
        attempts,
        Math.round(remainingMs / DAY_MS),
      ]),
      [
        ["expired", 1, 1],
        ["postponed", 0, 20],
        ["late", 0, 300],
      ],
    );
    if (!isRestored)
      assert.deepEqual(await queue.extend(notes, 60_000), [
        { outcome: "effective", isCancelled: true },
      ]);
    assert.equal(await queue.cancel({ key: "late" }), "cancelled");
    await queue.send({ body: "again", key: "freed" });
    assert.deepEqual(textsOf(await drain(queue, 1)), ["again"]);
  },
};

/** Follow-up messages with a key and a result, with a long delay, and for a FIFO queue. */
export const FOLLOW_UPS: Feature = {
  async write({ client, name }) {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    await client.createQueue(name);
    await client.createQueue(`${name}.fifo`, { attributes: { fifo } });
    const queue = client.queue(name);
    await queue.send("first");
    await queue.complete(await takeOne(queue), {
      send: [
        { queue: name, message: { body: "keyed", key: "k", keepResultMs: DAY_MS } },
        { queue: name, message: { body: "late", key: "late", delayMs: 100 * DAY_MS } },
        { queue: `${name}.fifo`, message: { body: "ordered", groupId: "g", key: "k" } },
      ],
    });
    const keyed = await takeOne(queue);
    await queue.complete(keyed, { result: 42 });
    const [ordered] = (await client.peekMessages(`${name}.fifo`)).messages;
    return [keyed.id, ordered?.id ?? ""];
  },

  async check({ client, name, notes: [keyedId = "", orderedId] }) {
    const queue = client.queue(name);
    assert.equal((await queue.result(keyedId)).data, 42);
    assert.equal((await queue.send({ body: "duplicate", key: "k" })).messageId, keyedId);
    assert.equal(await queue.cancel({ key: "late" }), "cancelled");
    const duplicate = { body: "duplicate", groupId: "g", key: "k" };
    assert.equal((await client.queue(`${name}.fifo`).send(duplicate)).messageId, orderedId);
  },
};

/** Unique jobs of feature level 8: a finished one, a dead letter whose slot is taken, a successor and a schedule. */
export const UNIQUE_JOBS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { attempts: 1 } });
    const queue = client.queue(name);
    const finished = await queue.send(uniqueJob("finished", "free"));
    await queue.send({ ...uniqueJob("duplicate", "free"), key: "k" });
    await queue.complete(await takeOne(queue), { result: 42 });
    await queue.send(uniqueJob("dead", "s"));
    await (await takeOne(queue)).release({ error: "boom" });
    await queue.send(uniqueJob("first", "s"));
    await queue.complete(await takeOne(queue), {
      send: [{ queue: name, message: uniqueJob("successor", "s") }],
    });
    await queue.putSchedule("July", { cron: "0 3 1 7 *", message: uniqueJob("tick", "s") });
    return [finished.messageId, (await queue.result({ slot: "s" })).messageId];
  },

  async check({ client, name, notes: [finishedId, successorId] }) {
    const queue = client.queue(name);
    assert.equal((await queue.result({ slot: "free" })).data, 42);
    const repeated = await queue.send({ ...uniqueJob("duplicate", "free"), key: "k" });
    assert.equal(repeated.messageId, finishedId);
    assert.equal((await queue.send(uniqueJob("duplicate", "s"))).messageId, successorId);
    await assert.rejects(queue.runSchedule("July"), /occupied/);
    await client.redrive(name);
    await until(async () => (await client.listRedrives(name))[0]?.skipped === 1, {
      what: "the redrive to skip the dead letter",
    });
    assert.deepEqual(textsOf(await drain(queue, 1)), ["successor"]);
  },
};

function uniqueJob(body: string, slot: string) {
  return { body, slot, replace: false, keepResultMs: DAY_MS } as const;
}

/** Tests that completions whose follow-up messages share a slot or a FIFO group take effect in order. */

import { expect, onTestFinished, test } from "vitest";
import { textsIn } from "../../test/job-cluster.ts";
import { batchHandler, createClient, KQueueyError } from "../index.ts";
import { createTestCluster, type Verdict } from "../testing/index.ts";

const BODIES = ["1", "2", "3", "4", "5"];
const NO_ROOM = new KQueueyError("LIMIT_REACHED", "");

/** `verdict` decides each call that completes messages, counted from 1. */
async function start(verdict: (call: number) => Verdict = () => "answer") {
  const seen = { calls: 0 };
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) => (method === "complete" ? verdict(++seen.calls) : "answer"),
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport, timeoutMs: 5_000 });
  onTestFinished(async () => void (await Promise.all([client.close(), cluster.advance(100)])));
  for (const name of ["q", "totals", "log.fifo", "mail"]) await client.createQueue(name);
  const queue = client.queue("q");
  await queue.sendBatch(BODIES);
  return { cluster, client, queue, seen };
}

const toSlot = (body: string, slot = "s") => ({ queue: "totals", message: { body, slot } });
const toGroup = (body: string) => ({
  queue: "log.fifo",
  message: { body, groupId: "g", key: body },
});
const TARGETS = [
  { target: "slot", followUpOf: toSlot, expected: ["5"] },
  { target: "FIFO group", followUpOf: toGroup, expected: BODIES },
];
const FAULTS: readonly { fault: string; verdict: Verdict }[] = [
  { fault: "succeeds", verdict: "answer" },
  { fault: "is throttled", verdict: new KQueueyError("THROTTLED", "") },
  { fault: "finds no room", verdict: NO_ROOM },
];

test.for(
  ["handler", "batch handler", "queue.complete"].flatMap((caller) =>
    TARGETS.flatMap((target) => FAULTS.map((fault) => ({ caller, ...target, ...fault }))),
  ),
)(
  "the follow-ups of $caller reach a $target in order if the first call $fault",
  async ({ caller, followUpOf, expected, verdict }) => {
    const { cluster, client, queue } = await start((call) => (call === 1 ? verdict : "answer"));
    const followUpsOf = (text: string) =>
      text === "2" ? [followUpOf(text), { queue: "mail", message: text }] : [followUpOf(text)];
    const refused = new Set<string>();
    const options = { concurrency: 1, prefetch: 10, onError: () => undefined };
    if (caller === "handler") {
      queue.work(({ text }, context) => {
        for (const each of followUpsOf(text)) context.send(each.queue, each.message);
      }, options);
    } else if (caller === "batch handler") {
      queue.work(
        batchHandler(
          (all, batch) => {
            for (const job of all)
              for (const each of followUpsOf(job.text))
                batch.job(job).send(each.queue, each.message);
          },
          { maxMessages: 5 },
        ),
        options,
      );
    } else {
      for (const job of await queue.receive({ maxMessages: 5 })) {
        const own = job.text === "4" ? { timeoutMs: 4_000 } : {};
        queue
          .complete(job, { send: followUpsOf(job.text) }, own)
          .catch(() => refused.add(job.text));
      }
    }
    await cluster.advance(3_000);
    expect([...refused]).toEqual(caller === "queue.complete" && verdict === NO_ROOM ? ["1"] : []);
    const { messages } = await client.peekMessages(followUpOf("").queue);
    expect(messages.map(({ text }) => text)).toEqual(expected.filter((text) => !refused.has(text)));
  },
);

test("a completion that waits delays only those with its slot, which keep their timeouts", async () => {
  const { cluster, client, queue } = await start((call) => (call === 1 ? "ignore" : "answer"));
  const blocker = new AbortController();
  const options = [{ signal: blocker.signal, timeoutMs: 60_000 }, { timeoutMs: 100 }, {}, {}];
  const outcomes: unknown[] = options.map(() => "pending");
  (await queue.receive({ maxMessages: 4 })).forEach((job, at) => {
    void queue
      .complete(job, { send: [toSlot(job.text, at === 3 ? "other" : "s")] }, options[at])
      .catch((error: unknown) => KQueueyError.from(error).code)
      .then((outcome) => {
        outcomes[at] = outcome;
      });
  });
  await cluster.advance(200);
  expect(outcomes).toEqual(["pending", "DEADLINE_EXCEEDED", "pending", true]);
  blocker.abort();
  await cluster.advance(100);
  expect(outcomes).toEqual(["CANCELLED", "DEADLINE_EXCEEDED", true, true]);
  expect(await textsIn(client, "totals")).toEqual(["4", "3"]);
});

test("a worker that finds no room blocks the slot for other queues only until it has stopped", async () => {
  let verdict: Verdict = NO_ROOM;
  const { cluster, client, queue } = await start(() => verdict);
  const worker = queue.work((job, context) => context.send("totals", toSlot(job.text).message), {
    onError: () => undefined,
    stopTimeoutMs: 10,
  });
  await cluster.advance(100);
  const mail = client.queue("mail");
  await mail.send("last");
  const jobs = await mail.receive({ visibilityTimeoutMs: 60_000 });
  const complete = () =>
    Promise.all(jobs.map((job) => mail.complete(job, { send: [toSlot(job.text)] })));
  await Promise.all([
    expect(complete()).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" }),
    cluster.advance(5_200),
  ]);
  await Promise.all([worker.stop(), cluster.advance(6_000)]);
  verdict = "answer";
  await Promise.all([complete(), cluster.advance(6_000)]);
  expect(await textsIn(client, "totals")).toEqual(["last"]);
});

test("the completions that have waited for one slot share a call", async () => {
  const { cluster, client, queue, seen } = await start();
  const jobs = await queue.receive({ maxMessages: 5 });
  const completions = jobs.map((job, at) =>
    queue.complete(job, { send: [toSlot(job.text)] }, at === 0 ? { timeoutMs: 1_000 } : {}),
  );
  await Promise.all([...completions, cluster.advance(100)]);
  expect([seen.calls, await textsIn(client, "totals")]).toEqual([2, ["5"]]);
});

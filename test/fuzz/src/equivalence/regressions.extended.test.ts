/** Shrunk programs that once had different results on a cluster, and that need a slow node or a failure to show it. */
import { EventEmitter, once } from "node:events";
import { expect, test } from "vitest";
import {
  lateRenewal,
  redriveIntoSlots,
  redriveOneSource,
  retryIntoSlot,
} from "./generators/dead-letters.ts";
import { endRound, pausedQueues } from "./generators/inspection.ts";
import { awaitResults } from "./generators/jobs.ts";
import { receiveAll, release, send } from "./generators/messages.ts";
import { completeAllAndRemove } from "./generators/scenarios.ts";
import { actOnSelection } from "./generators/selections.ts";
import { UNIQUE_SCENARIOS } from "./generators/unique-slots.ts";
import { checkOnClusters, recordProgram } from "./program.ts";
import { formatFinding } from "./shrink.ts";
import { type Step, step } from "./step.ts";
import { DURATIONS, ROUND_MS } from "./timing.ts";

const DEAD_LETTERING = [
  step("createQueues('dead', 'q')", async ({ client }) => {
    await client.createQueue("dead");
    await client.createQueue("q");
    await client.setQueueAttributes("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
  }),
  send("q", [{ body: "m" }]),
  receiveAll("q"),
];

function change(method: "deleteQueue" | "pauseQueue" | "resumeQueue", queue: string): Step {
  return step(`${method}('${queue}')`, async ({ client }) => client[method](queue));
}

test.each([
  { name: "a pause", before: [change("pauseQueue", "q")], after: [pausedQueues()] },
  {
    name: "the deletion of a dead letter's source",
    before: [release("q", ["m"]), change("deleteQueue", "q")],
    after: [receiveAll("dead")],
  },
  {
    name: "the deletion of a dead-letter queue",
    before: [change("deleteQueue", "dead")],
    after: [release("q", ["m"], { delayMs: 9_000 }), receiveAll("q")],
  },
])("the next call at a stale node sees $name", async ({ before, after }) => {
  const cleanUp = [change("deleteQueue", "q"), change("deleteQueue", "dead")];
  const lines = [1, 2, 3, 4, 5].flatMap((slowNode) => [
    ...[...DEAD_LETTERING, ...before].map((each) => ({
      step: each,
      node: (slowNode % 5) + 1,
      slowNode,
    })),
    ...[...after, ...cleanUp].map((each) => ({ step: each, node: slowNode, slowNode })),
  ]);
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});

test("a stale node does not take a deleted queue for a drained partition", async () => {
  const repartition = step("repartition('q', 2)", async ({ client, deployment }) => {
    if (deployment.layout.hasPartitions) await client.setQueueAttributes("q", { partitions: 2 });
    await deployment.sleep(100);
  });
  const lines = [1, 2, 3, 4, 5].flatMap((stale) => [
    ...[
      step("createQueue('q')", ({ client }) => client.createQueue("q")),
      send("q", [{ body: `m${stale}` }]),
      receiveAll("q"),
      repartition,
      step("deleteQueue('q')", ({ client }) => client.deleteQueue("q")),
    ].map((each) => ({ step: each, node: (stale % 5) + 1, slowNode: stale })),
    { step: release("q", [`m${stale}`]), node: stale, slowNode: stale },
  ]);
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});

test("redrives and late renewals follow their rules on every layout", async () => {
  const steps = [
    retryIntoSlot([1, 2, 0], false),
    retryIntoSlot([0, 1, 2], true),
    redriveOneSource(""),
    redriveOneSource(".fifo"),
    lateRenewal(),
    redriveIntoSlots([..."acbde"]),
    actOnSelection("", "purge"),
    actOnSelection(".fifo", "redrive"),
  ];
  const lines = steps.map((each, at) => ({ step: each, node: (at % 5) + 1, slowNode: 2 }));
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});

test.each(UNIQUE_SCENARIOS)(
  "the scenario $text follows its rules on every layout",
  async (each) => {
    const lines = [{ step: each, node: 1, slowNode: 2 }];
    const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
    expect(finding && formatFinding(finding)).toBeUndefined();
  },
);

test("a prefetched job can be cancelled or expires after about a second on every layout", async () => {
  const prefetch = step("prefetchBehindSlowJob('q')", async (caller) => {
    const { client, deployment } = caller;
    const partitions = deployment.layout.hasPartitions ? 2 : 1;
    await client.createQueue("q", { attributes: { partitions } });
    const queue = caller.queue("q");
    const job = { body: "job", ttlMs: DURATIONS.ttl[0], keepResultMs: DURATIONS.keepResult[0] };
    const unstarted = new Set<string>();
    while (unstarted.size < 4) unstarted.add((await queue.send(job)).messageId);
    const slowJob = new EventEmitter();
    // The first job is fast, which makes the worker prefetch. The second occupies its only handler.
    const worker = queue.work(
      async ({ id }) => {
        unstarted.delete(id);
        if (unstarted.size === 2) await once(slowJob, "end");
      },
      { concurrency: 1, prefetch: 5, blockedMaxMs: 0 },
    );
    for (let ms = 100; ms <= 500; ms += 100) await caller.sleepUntil(ms);
    const { inFlight } = await client.describeQueue("q");
    const [toCancel = "", toExpire = ""] = unstarted;
    for (let ms = 600; ms <= 1_500; ms += 100) await caller.sleepUntil(ms);
    const cancellation = await queue.cancel(toCancel);
    await caller.sleepUntil(job.ttlMs + 1_000);
    slowJob.emit("end");
    await caller.sleepUntil(ROUND_MS);
    await worker.stop();
    const statuses = [(await queue.result(toCancel)).status, (await queue.result(toExpire)).status];
    return { inFlight, cancellation, statuses, unstarted: unstarted.size };
  });
  const program = await recordProgram({ seed: 1, without: [] }, [
    { step: prefetch, node: 1, slowNode: 2 },
  ]);
  const result = {
    inFlight: 3,
    cancellation: "cancelled",
    statuses: ["cancelled", "expired"],
    unstarted: 2,
  };
  expect(program.results).toMatchObject([{ result }]);
  const finding = await checkOnClusters(program);
  expect(finding && formatFinding(finding)).toBeUndefined();
});

test.each([{ order: ["old", "new"] }, { order: ["new", "old"] }])(
  "dead letters that return in the order $order leave a record with their slot",
  async ({ order }) => {
    const attributes = { attempts: 1, historyMs: 60_000 };
    const steps = [
      step("createQueue('q')", ({ client }) => client.createQueue("q", { attributes })),
      ...["old", "new"].flatMap((body) => [
        send("q", [{ body, slot: "s" }]),
        receiveAll("q"),
        release("q", [body], { error: "failed" }),
      ]),
      step("retryAndReadSlots()", async (caller) => {
        for (const label of order) await caller.queue("q").redrive(caller.id(label));
        const { messages } = await caller.client.peekMessages("q", { state: "finished" });
        return messages
          .filter(({ finished }) => finished?.outcome === "cancelled")
          .map(({ job }) => job?.slot);
      }),
    ];
    const lines = steps.map((each) => ({ step: each, node: 0, slowNode: 0 }));
    const { results } = await recordProgram({ seed: 1, without: [] }, lines);
    expect(results.at(-1)).toMatchObject({ result: ["s"] });
  },
);

test("a pause and a resumption report their change if the called node dies before it responds", async () => {
  const failure = { kind: "kill", victim: "the called node", offsetMs: 0, duration: 20 } as const;
  const at = { node: 3, slowNode: 0 };
  const wait = step("wait()", ({ deployment }) =>
    deployment.sleep(ROUND_MS - (deployment.elapsedMs % ROUND_MS)),
  );
  const changes = [4, 6, 8].flatMap((hops) =>
    (["pauseQueue", "resumeQueue"] as const).flatMap((method) => [
      { step: wait, ...at },
      { step: change(method, "q"), failure: { hops, ...failure }, ...at },
    ]),
  );
  const create = step("createQueue('q')", ({ client }) => client.createQueue("q"));
  const lines = [{ step: create, ...at }, ...changes];
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});

test("a wait reports the end of its job, although the queue is deleted right afterwards", async () => {
  const create = step("createQueues('jobs', 'q')", async ({ client }) => {
    await client.createQueue("jobs");
    await client.createQueue("q");
  });
  const lines = [1, 2, 3, 4, 5].flatMap((slowNode) => {
    const labels = [`a${slowNode}`, `b${slowNode}`];
    const elsewhere = (each: Step) => ({ step: each, node: (slowNode % 5) + 1, slowNode });
    return [
      ...[
        create,
        send(
          "q",
          labels.map((body) => ({ body })),
        ),
      ].map(elsewhere),
      { step: awaitResults("q", labels), node: slowNode, slowNode },
      ...[completeAllAndRemove("q", "deleteQueue"), endRound()].map(elsewhere),
    ];
  });
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});

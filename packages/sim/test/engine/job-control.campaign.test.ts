/** Tests job control in a running cluster: failover, schedules and long polls for results. */
import { encodeUtf8, must } from "@kqueuey/base";
import {
  encodeDeleteQueue,
  encodePurgeQueue,
  LEVEL_MAX,
  NO_REQUEST_ID,
  type QueueMachine,
  queueId,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { encoded } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { GROUP, QUEUE, receiveOf, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import {
  completeOf,
  grantOf,
  jobOf,
  resultOf,
  scheduledQueue,
  sendJobsOf,
  setJobsOf,
  textsOf,
} from "../../../replica/test/job-commands.ts";
import { runningCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const KEPT = jobOf("job", { keepResultMs: 60_000 });
const TARGET = { requestId: NO_REQUEST_ID, queueId: QUEUE };
const REPORTS = queueId(1);
const WAIT_MS = 20_000;

function commandOf(command: Uint8Array): EngineRequest {
  return { kind: "command", command };
}

function machineOf({ engine }: ScriptedNode): QueueMachine {
  return must(engine.replica(GROUP), "a replica").machine;
}

/** A cluster at the newest level, whose calls go through a follower and therefore through the wire formats. */
class JobCluster {
  readonly #running = runningCluster(WITH_GROUPS);
  readonly cluster = this.#running.cluster;
  readonly leader = this.#running.leader;
  readonly follower = this.#running.followers[0];

  constructor() {
    this.until(5_000, () =>
      this.cluster.nodes.every((node) => machineOf(node).level === LEVEL_MAX),
    );
  }

  /** The number of long polls at the first leader. */
  get waiting(): number | undefined {
    return this.leader.engine.replica(GROUP)?.waitingPolls;
  }

  until(ms: number, condition: () => boolean): void {
    expect(this.cluster.pass(ms, condition)).toBe(true);
  }

  call(request: EngineRequest | Uint8Array): EngineReply | undefined {
    return this.cluster.call(
      this.follower,
      request instanceof Uint8Array ? commandOf(request) : request,
    );
  }

  /** Starts a long poll for the result of the queue's first message. */
  wait(): { readonly replies: readonly EngineReply[]; readonly handle: number } {
    const replies: EngineReply[] = [];
    const request = resultOf(machineOf(this.follower), { queueId: QUEUE, sequence: 1 }, WAIT_MS);
    const handle = this.follower.engine.call(GROUP, request, (reply) => replies.push(reply));
    this.cluster.pass(20);
    return { replies, handle };
  }
}

describe("job control through a follower", () => {
  test("a follower gets the job attributes, counts, pacing, job records and restrictions of a queue", () => {
    const jobs = new JobCluster();
    const attributes = { limit: { inFlight: 1, rate: undefined }, maxMessages: 2 };
    jobs.call(setJobsOf(QUEUE, attributes));
    jobs.call(sendJobsOf(QUEUE, KEPT, jobOf("low", { priority: "low", slot: "a" })));
    expect(jobs.call(sendJobsOf(QUEUE, KEPT))).toMatchObject({ outcome: { reason: "queue-full" } });
    expect(grantOf(jobs.call(receiveOf(QUEUE)))).toMatchObject({
      pacing: "limited",
      keepsResult: Uint8Array.of(1),
    });
    expect(grantOf(jobs.call(receiveOf(QUEUE)))).toMatchObject({ count: 0, pacing: "limited" });
    expect(jobs.call({ kind: "describe", queueId: QUEUE })).toMatchObject({
      view: { attributes: { jobs: attributes } },
      jobCounts: { availableLow: 1, slots: 1 },
    });
    const { id } = resultOf(machineOf(jobs.leader), { queueId: QUEUE, sequence: 2 });
    expect(
      jobs.call({ kind: "inspect", query: { kind: "explain", queueId: QUEUE, id } }),
    ).toMatchObject({
      result: {
        why: { restriction: { reason: "queue-in-flight" } },
        message: { view: { job: { priority: "low", slot: "a" } } },
      },
    });
  });
});

describe("schedules in a cluster", () => {
  test.each(["the same", "the next"])(
    "%s leader resumes a schedule after the clock was 30 days ahead",
    (which) => {
      const jobs = new JobCluster();
      const { cluster, leader, follower } = jobs;
      for (const request of scheduledQueue(2_000)) jobs.call(request);
      cluster.stepWall(30 * 86_400_000);
      cluster.pass(3_000);
      if (which === "the next") leader.kill();
      cluster.stepWall(-30 * 86_400_000);
      const sent = machineOf(follower).available(REPORTS);
      jobs.until(10_000, () => machineOf(follower).available(REPORTS) >= sent + 3);
    },
  );

  test.each(["no follower", "one follower"])(
    "each tick is sent once if the leader fails when %s has its proposal",
    (holders) => {
      const jobs = new JobCluster();
      const { cluster, leader, follower } = jobs;
      for (const request of scheduledQueue(2_000)) jobs.call(request);
      jobs.until(5_000, () => machineOf(follower).available(REPORTS) === 1);
      const { fromMs = 0 } = machineOf(leader).jobs.schedule(REPORTS, "report") ?? {};
      jobs.until(5_000, () => cluster.wall >= fromMs + 3_980);
      const { raft } = must(leader.engine.replica(GROUP), "a replica");
      const before = raft.lastIndex;
      cluster.delivers = ({ from, to }) =>
        to !== leader && (from !== leader || (holders === "one follower" && to === follower));
      jobs.until(100, () => cluster.wall >= fromMs + 4_020);
      expect(raft.lastIndex).toBeGreaterThan(before);
      expect(machineOf(leader).available(REPORTS)).toBe(1);
      leader.kill();
      cluster.delivers = () => true;
      jobs.until(20_000, () => cluster.wall >= fromMs + 11_000);
      const ticks = textsOf(jobs.call(receiveOf(REPORTS)), "kqueuey.tick");
      expect(ticks.map((tick) => Number(tick) - fromMs)).toEqual([
        2_000, 4_000, 6_000, 8_000, 10_000,
      ]);
      expect(
        jobs.call({ kind: "schedules", queueId: REPORTS, name: "", after: "", limit: 5 }),
      ).toMatchObject({
        schedules: [
          { name: "report", lastTickMs: fromMs + 10_000, definition: { everyMs: 2_000 } },
        ],
      });
    },
  );
});

describe("a long poll for a result", () => {
  const statusOf = (replies: readonly EngineReply[]): unknown[] =>
    replies.map((reply) => (reply.kind === "result" ? reply.result?.status : reply));

  test("the poll ends with the acknowledgement, a later one at once, and no replica retains the event", () => {
    const jobs = new JobCluster();
    jobs.call(sendJobsOf(QUEUE, KEPT));
    const { replies } = jobs.wait();
    const grant = grantOf(jobs.call(receiveOf(QUEUE)));
    expect(replies).toEqual([]);
    expect(jobs.call(completeOf(grant, "42"))).toMatchObject({ outcome: { result: "completed" } });
    expect(replies).toMatchObject([{ result: { status: "done", value: encodeUtf8("42") } }]);
    expect(jobs.wait().replies).toEqual(replies);
    jobs.until(1_000, () =>
      jobs.cluster.nodes.every((node) => machineOf(node).jobs.counts(QUEUE)?.results === 1),
    );
    expect(jobs.cluster.nodes.flatMap((node) => machineOf(node).jobs.drainEnded())).toEqual([]);
  });

  test.each<[string, (jobs: JobCluster) => void, string | undefined]>([
    ["a purge", (jobs) => jobs.call(encoded(encodePurgeQueue, TARGET)), "unknown"],
    [
      "the deletion of the queue",
      (jobs) => jobs.call(encoded(encodeDeleteQueue, TARGET)),
      undefined,
    ],
    ["the shutdown of the leader", (jobs) => jobs.leader.engine.beginStop(), "waiting"],
    ["the shutdown of the caller's node", (jobs) => jobs.follower.engine.endPolls(), "waiting"],
    ["the end of its wait time", (jobs) => jobs.cluster.pass(WAIT_MS - 100), "waiting"],
  ])("%s ends the poll", (_what, end, status) => {
    const jobs = new JobCluster();
    jobs.call(sendJobsOf(QUEUE, KEPT));
    const { replies } = jobs.wait();
    end(jobs);
    jobs.until(300, () => replies.length > 0);
    expect([statusOf(replies), jobs.waiting]).toEqual([[status], 0]);
  });

  test("the poll moves to the next leader", () => {
    const jobs = new JobCluster();
    jobs.call(sendJobsOf(QUEUE, KEPT));
    const { replies } = jobs.wait();
    jobs.leader.engine.stepDown("shutdown");
    jobs.until(
      5_000,
      () =>
        jobs.cluster.leaderNode !== jobs.leader &&
        jobs.cluster.leaderNode?.engine.replica(GROUP)?.waitingPolls === 1,
    );
    jobs.call(completeOf(grantOf(jobs.call(receiveOf(QUEUE)))));
    expect(statusOf(replies)).toEqual(["done"]);
  });

  test("the poll for a message that keeps no result ends with that message", () => {
    const jobs = new JobCluster();
    jobs.call(sendJobsOf(QUEUE, jobOf("plain")));
    const { replies } = jobs.wait();
    jobs.cluster.pass(2_000);
    expect(replies).toEqual([]);
    jobs.call(completeOf(grantOf(jobs.call(receiveOf(QUEUE)))));
    expect(statusOf(replies)).toEqual(["unknown"]);
  });

  test("polls for results have a limit that does not affect receives, and a cancellation frees its place", () => {
    const jobs = new JobCluster();
    jobs.call(sendJobsOf(QUEUE, { ...KEPT, delayMs: 60_000 }));
    const [first] = Array.from({ length: 10 }, () => jobs.wait());
    expect(jobs.wait().replies).toMatchObject([{ code: "THROTTLED" }]);
    expect(jobs.call(receiveOf(QUEUE, 1_000))).toMatchObject({ kind: "granted" });
    jobs.follower.engine.cancel(first?.handle ?? 0);
    jobs.until(100, () => jobs.waiting === 9);
    expect([jobs.wait().replies, first?.replies]).toEqual([[], []]);
  });
});

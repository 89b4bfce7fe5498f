/** Tests the memory budget in a cluster of three engines. Every call goes through a follower. */
import { ByteWriter, must } from "@kqueuey/base";
import {
  encodeReleaseJobs,
  fencingToken,
  LEVEL_MAX,
  NO_REQUEST_ID,
  type QueueMachine,
  queueId,
  sequence,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { HANDOVER_MS, REPORT_EXPIRES_MS } from "@kqueuey/replica/testing";
import { expect, test } from "vitest";
import {
  createOf,
  GROUP,
  QUEUE,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import {
  completeOf,
  grantOf,
  jobOf,
  putScheduleOf,
  sendJobsOf,
} from "../../../replica/test/job-commands.ts";
import { runningCluster } from "../harness/scripted-cluster.ts";
import { numbered, TopicCluster } from "../harness/topic-cluster.ts";

const BUDGET = 80_000;
const OTHER = queueId(2);
const REFUSED = { kind: "failed", code: "LIMIT_REACHED" };
const SENT = { outcome: { kind: "sent" } };
const LIMITS = {
  waitingPollsMax: 10,
  proposedBytesMax: 1_048_576,
  checkpointEveryBytes: 65_536,
  slowSyncMs: 600,
  memoryBytesMax: BUDGET,
};

class Bench {
  readonly limits = { ...LIMITS };
  readonly nodes = runningCluster({ ...WITH_GROUPS, limits: this.limits });
  #slots = 0;

  constructor() {
    this.nodes.cluster.pass(5_000, () => this.machine.level === LEVEL_MAX);
    this.call(createOf(OTHER, "other"));
  }

  get machine(): QueueMachine {
    return must(this.nodes.followers[0].engine.replica(GROUP), "a replica").machine;
  }

  get usedBytes(): number {
    return this.machine.meter.totals.total;
  }

  /** Makes a call, and waits until the nodes have measured its effect. */
  call(request: EngineRequest | Uint8Array): EngineReply | undefined {
    const { cluster, followers } = this.nodes;
    const isCommand = request instanceof Uint8Array;
    const reply = cluster.call(
      followers[0],
      isCommand ? { kind: "command", command: request } : request,
    );
    cluster.pass(120);
    return reply;
  }

  sendSlots(queue = QUEUE): EngineReply | undefined {
    const messages = Array.from({ length: 5 }, () => jobOf("a", { slot: `s${this.#slots++}` }));
    return this.call(sendJobsOf(queue, ...messages));
  }

  fill(): void {
    for (let sends = 0; sends < 50; sends++) if (this.sendSlots()?.kind === "failed") return;
  }
}

test("the largest queue refuses sends until workers catch up, while another queue accepts them", () => {
  const bench = new Bench();
  bench.fill();
  expect(bench.usedBytes / BUDGET).toBeCloseTo(0.86, 1);
  expect([bench.sendSlots(), bench.sendSlots(OTHER)]).toMatchObject([REFUSED, SENT]);
  for (let left = 30; left > 0; left -= 10) {
    const grant = grantOf(bench.call(receiveOf(QUEUE)));
    for (let i = 0; i < grant.count; i++)
      bench.call(
        completeOf({
          ...grant,
          sequences: grant.sequences.slice(i),
          tokens: grant.tokens.slice(i),
        }),
      );
  }
  expect(bench.sendSlots()).toMatchObject(SENT);
});

test("a refusal waits for the sends in flight, one of which could be an earlier attempt", () => {
  const bench = new Bench();
  bench.fill();
  const replies: EngineReply[] = [];
  for (const queue of [OTHER, QUEUE])
    bench.nodes.leader.engine.call(GROUP, sendOf(queue), (reply) => replies.push(reply));
  for (const node of bench.nodes.followers) node.pause();
  bench.nodes.cluster.pass(50);
  expect(replies).toEqual([]);
  for (const node of bench.nodes.followers) node.resume();
  bench.nodes.cluster.pass(50);
  expect(replies).toMatchObject([REFUSED, SENT]);
});

test("a small follower limits the queues of group 0, which it cannot suspend", () => {
  const bench = new Bench();
  const { cluster, followers } = bench.nodes;
  bench.limits.memoryBytesMax = BUDGET / 2;
  followers[1].kill();
  followers[1].start();
  cluster.pass(2_000);
  bench.fill();
  expect(bench.usedBytes).toBeLessThan(BUDGET / 2);
});

test("results are evicted and counted, and cause no refusal", () => {
  const bench = new Bench();
  for (let i = 0; i < 20; i++) {
    expect(bench.call(sendJobsOf(QUEUE, jobOf("a", { keepResultMs: 600_000 })))).toMatchObject(
      SENT,
    );
    bench.call(completeOf(grantOf(bench.call(receiveOf(QUEUE))), "x".repeat(4_000)));
  }
  const kept = bench.machine.jobs.counts(QUEUE)?.results ?? 0;
  expect(kept).toBeGreaterThan(5);
  expect(bench.usedBytes).toBeLessThan(BUDGET);
  expect(bench.machine.earlyEvictions.result).toBe(20 - kept);
});

test("a queue that grows through failures is capped", () => {
  const bench = new Bench();
  bench.fill();
  for (let round = 0; round < 9; round++) {
    const { sequences, tokens } = grantOf(bench.call(receiveOf(QUEUE)));
    // The reasons differ in every character, because equal ones would be packed into a few bytes.
    const failure = String(round).repeat(200);
    const release = { ms: 0, usesRetryPolicy: false, holdGroupMs: 0, failure };
    const leases = Array.from(sequences, (number, i) => {
      return { sequence: sequence(number), token: fencingToken(tokens[i] ?? 0), ...release };
    });
    const writer = new ByteWriter();
    encodeReleaseJobs(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases });
    bench.call(writer.take());
  }
  expect(bench.usedBytes).toBeLessThan(1.05 * BUDGET);
  expect(bench.machine.earlyEvictions.attempt).toBeGreaterThan(0);
});

test.each([20, 300])(
  "with batches of %i, a full subscriber overflows and does not throttle its topic",
  (size) => {
    const cluster = new TopicCluster({}, { limits: { ...LIMITS, memoryBytesMax: 100_000 } });
    const full = cluster.subscriber("full", { jobs: { maxMessages: 1 } });
    const healthy = cluster.subscriber("healthy");
    for (let sent = 0; sent < 600; sent += size) {
      expect(cluster.publish(numbered(size))).toMatchObject(SENT);
      expect(cluster.drain(healthy)).toHaveLength(size);
      cluster.pass(600);
    }
    expect(cluster.counts.dropped).toBeGreaterThanOrEqual(300);
    const isCapped = () => cluster.machine(cluster.home).jobs.memory()[0]?.isCapped === true;
    expect(isCapped()).toBe(true);
    cluster.delete(full);
    cluster.until(() => !isCapped());
  },
);

test("a subscriber without workers throttles its topic instead of filling the node, and loses no copy", () => {
  const cluster = new TopicCluster({}, { limits: { ...LIMITS, memoryBytesMax: 150_000 } });
  const stalled = cluster.subscriber("stalled");
  let sent = 0;
  for (; sent < 5_000 && cluster.publish(numbered(100)).kind === "outcome"; sent += 100)
    cluster.pass(250);
  expect(cluster.depths(stalled)[0]).toBe(sent);
  expect(sent).toBeLessThan(5_000);
  const drained = cluster.drain(stalled).length;
  cluster.until(() => drained + (cluster.depths(stalled)[0] ?? 0) === sent);
});

test("a topic accepts publishes again although the leader that restricted its subscriber has fallen silent", () => {
  const cluster = new TopicCluster({}, { limits: { ...LIMITS, memoryBytesMax: 150_000 } });
  const group = cluster.others.find((other) => cluster.leaderOf(other) !== cluster.node);
  const silent = cluster.leaderOf(must(group, "a group"));
  const stalled = cluster.subscriber("stalled", { group: must(group, "a group") });
  const isPublished = () => cluster.publish(numbered(100)).kind === "outcome";
  for (let left = 50; left > 0 && isPublished(); left--) cluster.pass(250);
  cluster.pass(600);
  // After a loss of power, the peers see no end of the connection.
  cluster.cluster.crash(silent.id, "power");
  cluster.pass(3_000);
  expect(isPublished()).toBe(false);
  for (let waitedMs = 0; waitedMs < REPORT_EXPIRES_MS + HANDOVER_MS; waitedMs += 1_000) {
    cluster.drain(stalled);
    cluster.pass(1_000);
  }
  expect(isPublished()).toBe(true);
});

test("the schedule of a full queue waits until it is drained, while that of another queue continues", () => {
  const cluster = new TopicCluster({}, { limits: { ...LIMITS, memoryBytesMax: 150_000 } });
  const [large, small] = [cluster.create("large"), cluster.create("small")];
  for (const queue of [large, small])
    cluster.execute(putScheduleOf(queue, "tick", { everyMs: 1_000 }), GROUP);
  const command = sendJobsOf(large, ...numbered(100).map((text) => jobOf(text)));
  const send = () => cluster.call(cluster.node, { kind: "command", command }, cluster.others[0]);
  for (let left = 100; left > 0 && send()?.kind === "outcome"; left--) cluster.pass(120);
  const depths = cluster.depths(large);
  cluster.drain(small);
  cluster.until(() => cluster.depths(small)[0] === 4);
  expect(cluster.depths(large)).toEqual(depths);
  cluster.drain(large);
  cluster.until(() => cluster.depths(large)[0] !== 0);
});

test("a full queue accepts a send that delivers a follow-up message from an outbox", () => {
  const bench = new Bench();
  bench.fill();
  const request = { kind: "command", command: sendJobsOf(QUEUE, jobOf("a")) } as const;
  const replies = [bench.call(request), bench.call({ isTransfer: true, ...request })];
  expect(replies).toMatchObject([REFUSED, SENT]);
});

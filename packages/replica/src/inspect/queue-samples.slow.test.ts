/** Tests how a replica samples its queues, and the bounds of its samples. */
import { monotonic } from "@kqueuey/base";
import { encodeInitCluster, NO_REQUEST_ID, type QueueId, queueId } from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { SAMPLE_INTERVAL_MS, type StatsSample } from "../api/inspect-query.ts";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { QUEUES_PER_TICK, QueueSamples, SAMPLED_QUEUES_MAX } from "./queue-samples.ts";
import { SAMPLES_MAX } from "./sample-series.ts";

const QUEUE = queueId(1);

/** A replica with one queue, whose time the test advances. */
class Sampled {
  readonly log = new ManualLog();
  readonly status = { leader: 1, commit: 0, applied: 0 };
  readonly samples = new QueueSamples({
    machine: this.log.machine,
    raft: { status: () => this.status },
    clusterNow: (nowMs) => nowMs,
  });
  nowMs = 0;

  constructor() {
    const secret = new Uint8Array(32);
    this.log.write(encoded(encodeInitCluster, { requestId: NO_REQUEST_ID, secret }));
    this.log.write(creationOf(QUEUE, "orders"));
  }

  /** Ticks once a second. */
  run(intervals: number): this {
    for (const endMs = this.nowMs + intervals * SAMPLE_INTERVAL_MS; this.nowMs < endMs;) {
      this.nowMs += 1_000;
      this.samples.tick(monotonic(this.nowMs));
    }
    return this;
  }

  column(field: keyof StatsSample, queue: QueueId | 0 = QUEUE): readonly number[] {
    return this.samples.read(queue, monotonic(this.nowMs)).samples.map((sample) => sample[field]);
  }
}

describe("QueueSamples", () => {
  test("a rate appears in one sample, while the count stays and the age grows", () => {
    const replica = new Sampled().run(1);
    replica.log.write(sendOf(QUEUE, ["a", "b", "c"]));
    replica.run(3);
    expect(replica.column("sent")).toEqual([0, 100, 0, 0]);
    expect(replica.column("available")).toEqual([0, 3, 3, 3]);
    const [empty, first = 0, ...later] = replica.column("oldestMs");
    expect([empty, ...later]).toEqual([0, first + 30_000, first + 60_000]);
    expect(replica.column("sent", 0)).toEqual([0, 100, 0, 0]);
  });

  test("a queue that changes all the time keeps exactly the last hour", () => {
    const replica = new Sampled().run(1);
    for (let count = 1; count <= 300; count++) {
      replica.log.write(sendOf(QUEUE, ["a"]));
      replica.run(1);
    }
    const expected = Array.from({ length: SAMPLES_MAX }, (_, at) => 300 - SAMPLES_MAX + 1 + at);
    expect(replica.column("available")).toEqual(expected);
    expect((SAMPLES_MAX - 1) * SAMPLE_INTERVAL_MS).toBe(3_600_000);
  });

  test("an idle replica visits no queue, and the next rate covers only its own interval", () => {
    const replica = new Sampled().run(2);
    const loads = vi.spyOn(replica.log.machine, "loads");
    replica.run(200);
    expect(loads).not.toHaveBeenCalled();
    replica.log.write(sendOf(QUEUE, ["a", "b", "c"]));
    expect(replica.run(1).column("sent").slice(-2)).toEqual([0, 100]);
  });

  test("entries that are replayed before the replica has caught up do not count as traffic", () => {
    const replica = new Sampled();
    replica.status.commit = 9;
    expect(replica.run(2).column("sent")).toEqual([]);
    replica.log.write(sendOf(QUEUE, ["a", "b", "c"]));
    replica.status.applied = 9;
    expect(replica.run(1).column("sent")).toEqual([0]);
    expect(replica.column("available")).toEqual([3]);
  });

  test("after a suspension, the average rate fills the samples that were missed", () => {
    const replica = new Sampled().run(1);
    replica.log.write(sendOf(QUEUE, ["a", "b", "c"]));
    replica.nowMs += 3 * SAMPLE_INTERVAL_MS;
    replica.samples.tick(monotonic(replica.nowMs));
    expect(replica.run(1).column("sent")).toEqual([0, 33, 33, 33, 0]);
  });

  test("a restart discards the samples", () => {
    const replica = new Sampled().run(3);
    replica.samples.restart();
    expect(replica.column("sent")).toEqual([]);
    expect(replica.run(1).column("sent")).toEqual([0]);
  });

  test("many queues are sampled over several ticks, and one beyond the maximum counts only in the totals", () => {
    const replica = new Sampled().run(1);
    const ids = Array.from({ length: SAMPLED_QUEUES_MAX + 1 }, (_, at) => queueId(at + 2));
    for (let from = 0; from < ids.length; from += 100) {
      const some = ids.slice(from, from + 100);
      replica.log.write(...some.flatMap((id) => [creationOf(id, `q${id}`), sendOf(id, ["a"])]));
    }
    replica.run(1);
    expect(replica.column("available", 0)).toEqual([0]);
    for (let visited = 0; visited < ids.length; visited += QUEUES_PER_TICK)
      replica.samples.tick(monotonic(replica.nowMs));
    expect(replica.column("available", ids.at(-2))).toEqual([0, 1]);
    expect(replica.column("available", ids.at(-1))).toEqual([]);
    expect(replica.column("available", 0)).toEqual([0, ids.length]);
  });
});

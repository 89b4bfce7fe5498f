/** Tests that a resume lifts a hold in every partition, while copies of holds, seals and elections are under way. */
import { must } from "@kqueuey/base";
import { COMMAND, queueIdOf } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, intercept } from "../../../test/partition-bench.ts";

const HOUR_MS = 3_600_000;
const UNAVAILABLE = { kind: "failed", code: "UNAVAILABLE", message: "no leader" } as const;
const PER_GROUP = 6;
const ALL_OF_A = Array.from({ length: PER_GROUP }, () => "a");

/** Has a queue with three partitions, each of which has messages of the groups "a" and "b". */
class HoldBench extends JobBench {
  async start(): Promise<this> {
    await this.create("q", { partitions: 3 });
    for (const groupId of ["a", "b"])
      for (let left = PER_GROUP; left > 0; left--) await this.sendOne("q", groupId, { groupId });
    return this;
  }

  /** Holds each of these groups through one of its messages, and leaves all messages available. */
  async hold(...groups: readonly string[]): Promise<void> {
    const unheld = new Set(groups);
    for (const each of await this.drain("q", { keeps: true }))
      await this.release(
        "q",
        each,
        unheld.delete(each.groupId ?? "") ? { holdGroupMs: HOUR_MS } : {},
      );
    expect(unheld.size).toBe(0);
  }

  resume(groupId: string, requestId?: string): Promise<void> {
    return this.finish(this.beginResume(groupId, requestId));
  }

  beginResume(groupId: string, requestId?: string): Promise<void> {
    return this.cluster.broker.pauseGroup(context(requestId), "q", { groupId, isPaused: false });
  }

  /** Fails the matching commands of all nodes until `end` is called. */
  block(matches: (command: Uint8Array) => boolean): { readonly end: () => void } {
    const faults = this.cluster.nodes.map((node) =>
      intercept(node, (_, request) =>
        request.kind === "command" && matches(request.command) ? UNAVAILABLE : undefined,
      ),
    );
    const end = (): void => {
      for (const fault of faults) fault.end();
    };
    return { end };
  }

  wait(ms: number): Promise<void> {
    return this.finish(new Promise((resolve) => this.cluster.time.after(ms, resolve)));
  }
}

function isCopy([kind]: Uint8Array): boolean {
  return kind === COMMAND.holdGroups || kind === COMMAND.holdGroupsInOrder;
}

test.each([
  ["is still listed", ["a"]],
  ["has been forgotten", ["a", "other"]],
])("late copies bring only the holds that were not lifted, if the resume %s", async (_, groups) => {
  const bench = await new HoldBench().start();
  const fault = bench.block(isCopy);
  await bench.hold("a", "b");
  for (const group of groups) await bench.resume(group);
  fault.end();
  await bench.wait(1_000);
  expect(await bench.texts("q")).toEqual(ALL_OF_A);
});

test("a hold that follows a resume survives in a partition that applies the resume late", async () => {
  const bench = await new HoldBench().start();
  const leased = await bench.drain("q", { keeps: true });
  const ofA = leased.filter(({ groupId }) => groupId === "a");
  // Two of the three partitions have the resume, and one message from each partition sets a hold.
  const late = must(bench.partitionsOf("q")[0], "a partition").queueId;
  const fault = bench.block(
    (command) => command[0] === COMMAND.syncQueue && queueIdOf(command) === late,
  );
  const resumed = bench.beginResume("a");
  await bench.wait(500);
  for (const each of ofA) await bench.release("q", each, { holdGroupMs: HOUR_MS });
  fault.end();
  await bench.finish(resumed);
  await bench.wait(1_000);
  expect(await bench.texts("q")).toEqual([]);
});

test("a resume completes although the seals that carry it wait for copies of holds", async () => {
  const bench = await new HoldBench().start();
  await bench.hold("a", "b");
  const fault = bench.block(isCopy);
  const change = { attributes: { partitions: 2 }, extra: {} };
  const changed = bench.cluster.broker.setQueueAttributes(context(), "q", change);
  await bench.wait(500);
  const resumes = [bench.beginResume("a")];
  await bench.wait(500);
  resumes.push(bench.beginResume("other"));
  await bench.wait(500);
  expect(bench.stagesOf("q")).toEqual(["sealing", "sealing", "sealing", "open", "open"]);
  fault.end();
  await bench.finish(Promise.all([changed, ...resumes]));
  for (const groupId of ["a", "a", "b", "b"]) await bench.sendOne("q", groupId, { groupId });
  expect(await bench.texts("q")).toEqual([...ALL_OF_A, "a", "a"]);
});

test("neither a new leader nor a retry of a resume changes which groups are held", async () => {
  const bench = await new HoldBench().start();
  await bench.hold("a", "b");
  await bench.resume("b", "first");
  await bench.hold("b");
  await bench.resume("a");
  bench.failOver("q");
  await bench.resume("b", "first");
  await bench.set("q", { delayMs: 0 });
  await bench.wait(1_000);
  expect(await bench.texts("q")).toEqual(ALL_OF_A);
});

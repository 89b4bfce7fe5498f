/** Tests how group 0 and the data groups take a queue through a change of its partitions, across checkpoints. */

import { clusterTime, groupId, logIndex, must, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeSyncQueue } from "../src/format/catalogue/sync-commands.ts";
import type { Outcome } from "../src/format/commands/outcome.ts";
import { commandVersion } from "../src/format/entries/command-spec.ts";
import { EntryBuilder } from "../src/format/entries/entry.ts";
import { PLACE } from "../src/format/fan-in/place-block.ts";
import { queueId, sequence } from "../src/format/ids.ts";
import { LEVEL_MAX } from "../src/format/limits.ts";
import { QueueMachine } from "../src/machine.ts";
import { encodeCommand } from "./commands.ts";
import { newMachine } from "./driver.ts";
import { advancePartition, confirmSync, encoded, partitionQueue } from "./group-commands.ts";
import { encodeJobCommand, reportOf } from "./job-driver.ts";

const QUEUE = queueId(1);

/** Groups 0 to 2. Each is reloaded from a checkpoint after every command. */
class Groups {
  readonly #machines: QueueMachine[];

  /** Starts with one queue in group 0, which has one message. Lower levels raise group 0 to level 4 after that. */
  constructor(level: number = LEVEL_MAX) {
    this.#machines = [0, 1, 2].map((id) => newMachine(groupId(id), { level }));
    const commands = [
      { op: "reserve", name: "q" },
      { op: "create", queue: 1, attributes: {} },
      { op: "confirm", queue: 1 },
      { op: "send", queue: 1, messages: [{ size: 1 }] },
      { op: "raise", level: 4 },
    ] as const;
    for (const command of commands) this.apply(0, encodeCommand(command));
  }

  machine(group: number): QueueMachine {
    return must(this.#machines[group], "a group");
  }

  get stages(): readonly string[] {
    return (
      this.machine(0)
        .catalogueEntry(QUEUE)
        ?.partitions?.map(({ stage }) => stage) ?? []
    );
  }

  apply(group: number, command: Uint8Array): Outcome | undefined {
    const machine = this.machine(group);
    let result: Outcome | undefined;
    const index = logIndex(machine.appliedIndex + 1);
    const outcome = (_: number, each: Outcome): void => {
      result = each;
    };
    const entry = new EntryBuilder();
    entry.append(command, 1);
    const stamp = {
      clusterTimeMs: clusterTime(1_000 * index),
      wallTimeMs: wallTime(1_000 * index),
    };
    machine.apply(index, entry.finish(stamp), { outcome });
    const loaded = new QueueMachine({ group: groupId(group) });
    machine.beginCheckpoint("full");
    for (const { key, bytes } of machine.nextCheckpointUnits(Number.POSITIVE_INFINITY).units)
      expect(loaded.loadUnit(key, bytes)).toBeUndefined();
    machine.endCheckpoint(true);
    expect([loaded.finishLoad(), loaded.stateHash()]).toEqual([undefined, machine.stateHash()]);
    this.#machines[group] = loaded;
    return result;
  }

  syncOf(id: number): Uint8Array {
    const sync = must(this.machine(0).remoteQueues.syncCommand(queueId(id)), "a sync command");
    return encoded((writer) => encodeSyncQueue(writer, sync));
  }

  /** Copies the current version to one partition, and confirms it. */
  sync(id: number, group: number): void {
    const version = this.machine(0).remoteQueues.get(QUEUE)?.version ?? 0;
    expect(this.apply(group, this.syncOf(id))).toMatchObject({ kind: "done" });
    this.apply(0, confirmSync(id, version));
  }

  /** Gives the queue the partitions 2 and 3, in groups 1 and 2. */
  partition(): void {
    this.apply(0, partitionQueue(1, 2));
    for (let round = 0; round < 2; round++) for (const id of [1, 2, 3]) this.sync(id, id - 1);
  }
}

const send = (queue: number): Uint8Array =>
  encodeCommand({ op: "send", queue, messages: [{ size: 1 }] });

test("the old partition is sealed only when all new ones exist, and the change is confirmed only after that", () => {
  const groups = new Groups();
  const confirmed = (): number | undefined => groups.machine(0).remoteQueues.get(QUEUE)?.confirmed;
  groups.apply(0, partitionQueue(1, 2));
  groups.sync(1, 0);
  groups.sync(2, 1);
  expect(groups.stages).toEqual(["open", "creating", "creating"]);
  expect(groups.apply(0, send(1))).toMatchObject({ kind: "sent" });
  expect(groups.apply(0, partitionQueue(1, 3))).toEqual({
    kind: "rejected",
    reason: "wrong-state",
  });
  groups.sync(3, 2);
  expect([groups.stages, confirmed()]).toEqual([["sealing", "open", "open"], 1]);
  groups.sync(1, 0);
  expect([groups.stages, confirmed()]).toEqual([["sealed", "open", "open"], 2]);
  expect(groups.apply(0, send(1))).toEqual({ kind: "rejected", reason: "moved" });
  expect(groups.apply(2, send(3))).toMatchObject({
    kind: "sent",
    firstSequence: 2 ** 37 + 2 ** 30 + 1,
  });
});

test("a late copy of an earlier version neither unseals a partition nor recreates one that was removed", () => {
  const groups = new Groups();
  groups.partition();
  const late = groups.syncOf(2);
  groups.apply(0, partitionQueue(1, 1));
  for (let round = 0; round < 2; round++) {
    for (const { queueId: id, group } of groups.machine(0).catalogueEntry(QUEUE)?.partitions ?? [])
      groups.sync(id, group);
  }
  groups.apply(1, late);
  expect(groups.machine(1).partitions.isSealed(queueId(2))).toBe(true);
  expect(groups.apply(0, advancePartition(2, "removed"))).toMatchObject({ changed: false });
  groups.apply(0, advancePartition(2, "finished"));
  groups.apply(1, groups.syncOf(2));
  groups.apply(0, advancePartition(2, "removed"));
  expect(groups.stages).toEqual(["sealed", "sealed", "open"]);
  expect(groups.apply(1, late)).toEqual({ kind: "rejected", reason: "queue-deleted" });
});

test("a generation opens only when all its partitions have the queue's latest change", () => {
  const groups = new Groups();
  groups.apply(0, partitionQueue(1, 2));
  groups.sync(2, 1);
  groups.apply(0, encodeCommand({ op: "purge", queue: 1 }));
  groups.sync(3, 2);
  expect(groups.stages).toEqual(["open", "creating", "creating"]);
  groups.sync(2, 1);
  expect(groups.stages).toEqual(["sealing", "open", "open"]);
});

test("group 0 does not describe a queue that has left it as empty", () => {
  const groups = new Groups();
  groups.partition();
  groups.apply(0, advancePartition(1, "finished"));
  groups.apply(0, groups.syncOf(1));
  expect(groups.machine(0).nextSequence(QUEUE)).toBeUndefined();
  expect(groups.machine(0).describe(QUEUE)).toMatchObject({ isSealed: true });
});

test("an open partition cannot be finished", () => {
  const groups = new Groups();
  groups.partition();
  expect(groups.apply(0, advancePartition(2, "finished"))).toMatchObject({ changed: false });
});

test("a partition with messages from before level 4 is kept as if they had deduplication keys", () => {
  const groups = new Groups(1);
  groups.partition();
  groups.apply(0, encodeCommand({ op: "purge", queue: 1 }));
  groups.sync(1, 0);
  const stageAt = (nowMs: number) =>
    groups.machine(0).partitions.drainStage(QUEUE, { nowMs, retryMs: 100_000, keyMs: 500_000 });
  expect([50_000, 200_000, 600_000].map(stageAt)).toEqual(["sealed", "quiet", "finished"]);
});

test("a waiting parent keeps its sealed partition, and is released there by its reports", () => {
  const groups = new Groups();
  groups.apply(0, encodeCommand({ op: "purge", queue: 1 }));
  groups.apply(0, encodeJobCommand({ op: "sendJobs", queue: 1, messages: [{ children: 1 }] }));
  groups.partition();
  const windows = { nowMs: 1e11, retryMs: 1, keyMs: 1 };
  expect(groups.machine(0).partitions.drainStage(QUEUE, windows)).toBe("quiet");
  expect(groups.machine(0).describe(QUEUE)).toMatchObject({ isSealed: true, delayed: 1 });
  const parent = { group: groupId(0), queueId: QUEUE, sequence: sequence(2) };
  groups.apply(0, reportOf(parent, PLACE.done, [0]));
  expect(groups.machine(0).available(QUEUE)).toBe(1);
});

test("the name of a deleted queue is free only when every partition is deleted", () => {
  const groups = new Groups();
  groups.partition();
  groups.apply(0, encodeCommand({ op: "mark", queue: 1 }));
  for (const id of [1, 2]) groups.sync(id, id - 1);
  expect(groups.machine(0).findQueue("q")?.state).toBe("deleting");
  groups.sync(3, 2);
  expect(groups.machine(0).findQueue("q")).toBeUndefined();
  expect([0, 1, 2].flatMap((group) => groups.machine(group).queueIds())).toEqual([]);
  expect(groups.machine(0).remoteQueues.counts.size).toBe(0);
});

test("the commands for partitions need entry version 5, and raise the level of their data group", () => {
  const groups = new Groups(1);
  groups.partition();
  const commands = [partitionQueue(1, 2), advancePartition(1, "quiet"), groups.syncOf(2)];
  expect([...commands.map(commandVersion), groups.machine(1).level]).toEqual([5, 5, 5, 4]);
});

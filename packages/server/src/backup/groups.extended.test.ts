/** Tests backups of clusters with data groups from end to end, on real engines in memory. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { decodeUtf8, type GroupId, must } from "@kqueuey/base";
import { COMMAND, freezeCommand, readFreeze } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import type { ReceivedMessage } from "../broker/broker.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { MemoryNode } from "../testing/memory-node.ts";
import { openLiveBackup } from "./live-backup.ts";
import { readBackup } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import {
  backUp,
  restoreCluster,
  salvagedFile,
  salvageOf,
  settle,
} from "./testing/group-backups.ts";
import { MemoryStore } from "./testing/memory-store.ts";
import { CALL, User } from "./testing/user.ts";

const HOUR_MS = 3_600_000;
/** After this time, a deduplication key is only in the archive, which is not part of the replicated state. */
const KEYS_ARCHIVED_MS = 150_000;

function started(nodes = 3): User {
  return new User(new MemoryCluster({ nodes }));
}

async function restored({ cluster }: User, file: Buffer, { nodes = 1, afterMs = 60_000 } = {}) {
  return new User(await restoreCluster(file, { nodes, startMs: cluster.nowMs() + afterMs }));
}

/** Delays each command of a node until the promise that `delay` returns for it has resolved. */
function delayCommands(
  { engine }: MemoryNode,
  delay: (group: GroupId, command: Uint8Array) => Promise<unknown> | undefined,
): void {
  const call = engine.call.bind(engine);
  vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
    const delayed = request.kind === "command" ? delay(group, request.command) : undefined;
    if (delayed === undefined) return call(group, request, done);
    void delayed.then(() => call(group, request, done));
    return 0;
  });
}

/** Returns a function that starts `action` outside the engine's run on its first call, and always returns its result. */
function once(action: () => Promise<unknown>): () => Promise<unknown> {
  let result: Promise<unknown> | undefined;
  return () => {
    result ??= nextTurn().then(action);
    return result;
  };
}

describe("the instant of a backup", () => {
  test("a job that is forwarded between groups while a holding leader dies is in the backup", async () => {
    const user = started();
    const from = await user.create("from");
    expect(await user.create("to")).not.toBe(from);
    await user.send("from", "job");
    const [job] = await user.receive("from");
    const dying = user.cluster.leaderOf(from);
    user.node = must(
      user.cluster.nodes.find((node) => node !== dying),
      "another node",
    );
    // The target's hold has ended before the job is sent, and the source's ends after the job is acknowledged.
    const forward = once(async () => {
      await user.send("to", "job");
      user.cluster.crash(dying);
      await user.acknowledge("from", job);
    });
    delayCommands(user.node, (group, [kind]) =>
      group === from && kind === COMMAND.endFreeze ? forward() : undefined,
    );
    const copy = await restored(user, await backUp(user.cluster, user.node));
    expect([await copy.texts("from"), await copy.texts("to")]).toEqual([[], ["job"]]);
  });

  test("the patience grows until a slow group can hold in time, and writes wait instead of failing", async () => {
    const user = started(2);
    const busy = await user.create("busy");
    const patience: number[] = [];
    const sends: Promise<string>[] = [];
    delayCommands(user.node, (group, command) => {
      if (group !== METADATA_GROUP || command[0] !== COMMAND.freeze) return undefined;
      patience.push(readFreeze(command).patienceMs);
      sends.push(nextTurn().then(() => user.send("busy", "during")));
      return new Promise((resolve) => user.cluster.time.after(700, () => resolve(busy)));
    });
    const copy = await restored(user, await backUp(user.cluster));
    expect(patience).toEqual([250, 500, 1_000]);
    expect(await Promise.all(sends)).toHaveLength(3);
    expect(await copy.texts("busy")).toEqual(["during", "during"]);
  });

  test.each([
    ["has not reached its target", 0],
    ["was stored but not confirmed", 1],
  ])("a dead letter that %s arrives once after a restore", async (_, stored) => {
    const user = started(2);
    const [source, target] = [await user.create("work"), await user.create("dead")];
    expect(source).not.toBe(target);
    await user.setDeadLetterQueue("work", "dead");
    const { broker, engine } = user.node;
    await user.send("work", "failed");
    const receiptHandle = must((await user.receive("work"))[0], "a message").receiptHandle;
    const ship = once(async () => {
      // A short hold of the test's own keeps the delivery waiting until the source holds too.
      const command = freezeCommand(1, 100);
      if (stored > 0) engine.call(target, { kind: "command", command }, () => undefined);
      // The release returns only after the delivery, which the backup must interrupt.
      void broker.release(CALL, "work", [{ receiptHandle, delayMs: 0 }]);
      await nextTurn();
      user.cluster.advance(50);
    });
    let atInstant: unknown;
    delayCommands(user.node, (group, command) => {
      if (command[0] === COMMAND.endFreeze)
        atInstant = [user.view("work")?.outbox, user.view("dead")?.available];
      const isOfBackup = command[0] === COMMAND.freeze && readFreeze(command).attempt !== 1;
      return isOfBackup && (group === source || stored > 0) ? ship() : undefined;
    });
    const copy = await restored(user, await backUp(user.cluster));
    expect(atInstant).toEqual([1, stored]);
    copy.cluster.advanceUntil("the outbox is empty", () => copy.view("work")?.outbox === 0);
    expect([await copy.texts("work"), await copy.texts("dead")]).toEqual([[], ["failed"]]);
  });
});

describe("a restored cluster with data groups", () => {
  test("has every group's messages, keys and timers, and no lease, id or token of the original", async () => {
    const user = started();
    const added = user.cluster.addNode();
    const isActive = () => added.engine.layout?.groups[3]?.state === "active";
    user.cluster.advanceUntil("group 4 is active", isActive);
    const names = ["a", "b", "c", "d"];
    const groups = new Set<GroupId>();
    const before = new Map<string, { leased: ReceivedMessage | undefined; lateId?: string }>();
    for (const name of names) {
      groups.add(await user.create(name));
      await user.send(name, "leased", { deduplicationId: "key" });
      before.set(name, { leased: (await user.receive(name))[0] });
    }
    expect([...groups].filter((group) => !added.engine.replica(group))).not.toEqual([]);
    user.cluster.advance(KEYS_ARCHIVED_MS);
    for (const name of names) await user.send(name, "delayed", { delayMs: 600_000 });
    const file = await backUp(user.cluster, added);
    const lateIds: string[] = [];
    for (const name of names) lateIds.push(await user.send(name, "after the backup"));

    const copy = await restored(user, file, { nodes: 2, afterMs: HOUR_MS });
    for (const name of names) {
      const { leased } = must(before.get(name), "a queue");
      expect(await copy.acknowledge(name, leased)).not.toMatchObject({ effective: true });
      await copy.send(name, "duplicate", { deduplicationId: "key" });
      expect(lateIds).not.toContain(await copy.send(name, "new"));
      const messages = await copy.receive(name);
      expect(messages.map(({ body }) => decodeUtf8(body)).sort()).toEqual([
        "delayed",
        "leased",
        "new",
      ]);
      for (const { fencingToken, receiveCount } of messages) {
        expect(receiveCount).toBe(1);
        expect(fencingToken).toBeGreaterThan(2 ** 32);
      }
    }
    await copy.create("e");
    await copy.send("e", "first");
    expect(await copy.texts("e")).toEqual(["first"]);
  });

  test("gets more groups if it has more nodes, and its replicas of each group agree", async () => {
    const user = started(1);
    await user.create("orders");
    await user.send("orders", "kept");
    const copy = await restored(user, await backUp(user.cluster), { nodes: 4 });
    expect(await copy.texts("orders")).toEqual(["kept"]);
    expect(copy.node.engine.layout?.groups).toHaveLength(4);
    const replicas = () => copy.cluster.nodes.flatMap(({ engine }) => [...engine.replicas()]);
    const positions = () =>
      new Set(replicas().map(({ group, machine }) => `${group} ${machine.appliedIndex}`));
    copy.cluster.advance(500);
    copy.cluster.advanceUntil("no replica is behind", () => positions().size === 5);
    const states = replicas().map(({ group, machine }) => `${group} ${machine.stateHash()}`);
    expect(new Set(states).size).toBe(5);
  });
});

describe("the backup of several groups", () => {
  test("passes through a repository unchanged, and is invalid if it is cut before any of its frames", async () => {
    const user = started(2);
    for (const name of ["a", "b"]) {
      await user.create(name);
      await user.send(name, name.repeat(100_000));
    }
    const file = await backUp(user.cluster);
    const store = new MemoryStore();
    const save = (bytes: Uint8Array) =>
      backUpTo(store, {
        clusterId: "a",
        withSource: (run) => run({ node: 1, source: Readable.from([bytes]) }),
        signal: new AbortController().signal,
        progress: () => undefined,
      });
    const first = await save(file);
    expect(first).toMatchObject({ queues: 2, messages: 2 });
    expect((await buffer(readBackup(store, first.id))).equals(file)).toBe(true);
    expect((await save(await backUp(user.cluster))).addedBytes).toBeLessThan(100_000);
    let length = 0;
    for await (const part of readBackup(store, first.id)) {
      await expect(save(file.subarray(0, length))).rejects.toThrow("the backup is not valid");
      length += part.length;
    }
  });

  test("occupies the node that supplies a snapshot, and breaks off if that node dies", async () => {
    const { cluster } = started();
    const { engine } = cluster.addNode();
    cluster.advanceUntil("group 4 is active", () => engine.layout?.groups[3]?.state === "active");
    const remote = must(
      engine.layout?.groups.find(({ id }) => !engine.replica(id)),
      "a remote group",
    );
    const backup = await settle(cluster, openLiveBackup(engine));
    const supplier = cluster.leaderOf(remote.id);
    await expect(backUp(cluster, supplier)).rejects.toMatchObject({ code: "THROTTLED" });
    cluster.crash(supplier);
    await expect(settle(cluster, buffer(backup.stream()))).rejects.toThrow("no longer supplies");
    backup.release();
    await backUp(cluster, cluster.nodes[3]);
  });

  test("waits for its turn, and fails with the name of a group that has no quorum", async () => {
    const { cluster } = started(2);
    const first = await settle(cluster, openLiveBackup(cluster.node.engine));
    await expect(backUp(cluster)).rejects.toMatchObject({ code: "THROTTLED" });
    first.release();
    const other = must(cluster.nodes[1], "a second node");
    await backUp(cluster, other);
    cluster.crash(other);
    await expect(backUp(cluster)).rejects.toThrow(/group \d has no leader/);
  });
});

describe("the recovery of a cluster from one node", () => {
  /** Returns a node that leads neither group 0 nor `data`, and that receives no more entries of `group`. */
  function cutOff({ cluster }: User, group: GroupId, data: GroupId = group): MemoryNode {
    const isFollower = (each: MemoryNode) => each !== cluster.leaderOf(data) && !each.leads;
    const node = must(cluster.nodes.find(isFollower), "a follower of both groups");
    const replica = must(node.engine.replica(group), "every node has every group");
    vi.spyOn(replica, "onMessage").mockReturnValue(undefined);
    return node;
  }

  test("a source that is behind its target does not lose its next shipment", async () => {
    const user = started();
    const source = await user.create("work");
    await user.create("dead");
    await user.setDeadLetterQueue("work", "dead");
    const node = cutOff(user, source);
    user.node = user.cluster.leaderOf(source);
    await user.deadLetter("work", "before");
    const salvage = await salvageOf(user.cluster, node);
    expect(salvage.whyUnusable()).toBeUndefined();
    const copy = await restored(user, await salvagedFile(salvage, node));
    await copy.deadLetter("work", "after");
    expect(await copy.texts("dead")).toEqual(["before", "after"]);
  });

  test.each(["group 0", "the data group"])(
    "is refused if %s lacks a change to a queue",
    async (which) => {
      const user = started();
      const group = await user.create("work");
      await user.create("dead");
      const node = cutOff(user, which === "group 0" ? METADATA_GROUP : group, group);
      user.node = user.cluster.leader;
      await user.setDeadLetterQueue("work", "dead");
      const salvage = await salvageOf(user.cluster, node);
      expect(salvage.whyUnusable()).toContain("disagree on the last change to queue work");
    },
  );
});

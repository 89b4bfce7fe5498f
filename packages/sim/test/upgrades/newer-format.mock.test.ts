/**
 * Tests a rollback to an older version. The older version must not treat data in a newer format as corrupt, and must
 * leave that data intact for the newer version.
 */
import { LEVEL_MAX, must, type NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import { afterEach, expect, test, vi } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { plainWorkload } from "../../src/workload/plan.ts";
import { Workload } from "../../src/workload/workload.ts";

/**
 * A format version of checkpoint pages and log entries that only the mocked newer program knows. Such an entry is
 * identical to one of version `KNOWN` apart from its number, and such a page is that number followed by a real page.
 */
const NEWER = LEVEL_MAX + 2;
const KNOWN = 2;
const PAGE = 3;

/** Selects which program version the mock imitates. */
const program = vi.hoisted(() => ({ isNewer: false }));

vi.mock("@kqueuey/queue", async (load) => {
  const queue = await load<typeof import("@kqueuey/queue")>();
  class Machine extends queue.QueueMachine {
    override nextCheckpointUnits(
      bytesMax: number,
    ): ReturnType<QueueMachine["nextCheckpointUnits"]> {
      const part = super.nextCheckpointUnits(bytesMax);
      if (!program.isNewer) return part;
      const units = part.units.map(({ key, bytes }) => ({
        key,
        bytes: key % 8 === PAGE ? Uint8Array.from([NEWER, ...bytes]) : bytes,
      }));
      return { ...part, units };
    }

    override loadUnit(key: number, bytes: Uint8Array): string | undefined {
      return super.loadUnit(key, program.isNewer && key % 8 === PAGE ? bytes.subarray(1) : bytes);
    }

    override apply(...[index, data, sink]: Parameters<QueueMachine["apply"]>): number {
      return super.apply(index, program.isNewer ? asKnown(data) : data, sink);
    }
  }
  return {
    ...queue,
    QueueMachine: Machine,
    newerUnit: (...of: Parameters<typeof queue.newerUnit>) =>
      program.isNewer ? undefined : queue.newerUnit(...of),
    newerEntry: (...of: Parameters<typeof queue.newerEntry>) =>
      program.isNewer ? undefined : queue.newerEntry(...of),
  };
});

function asKnown(bytes: Uint8Array): Uint8Array {
  if (bytes[0] !== NEWER) return bytes;
  const known = bytes.slice();
  known[0] = KNOWN;
  return known;
}

afterEach(() => {
  program.isNewer = false;
});

interface Running {
  readonly cluster: SimCluster;
  readonly workload: Workload;
  /** The reason for which each node exited. */
  readonly exitReasons: Map<NodeId, string>;
}

function begin(): Running {
  const cluster = new SimCluster({ seed: 3, nodes: 3, checkpointEveryBytes: 16 * 1024 });
  const exitReasons = new Map<NodeId, string>();
  cluster.onFatalExit = ({ node, reason }) => {
    exitReasons.set(node, reason);
    return true;
  };
  cluster.startAll();
  cluster.awaitLeader(30_000);
  const workload = new Workload(cluster, plainWorkload(1_000));
  workload.createQueues();
  workload.start();
  return { cluster, workload, exitReasons };
}

/** Starts every node twice, as a supervisor would, and expects each to reject the newer format. */
function expectRejections({ cluster, exitReasons }: Running): void {
  for (let round = 0; round < 2; round++) {
    exitReasons.clear();
    cluster.startAll();
    expect(cluster.world.runUntil(() => exitReasons.size === cluster.ids.length, 10_000)).toBe(
      true,
    );
    for (const reason of exitReasons.values()) expect(reason).toBe("rejected: newer-format");
  }
}

/** Returns to the newer program and expects every node to have its whole log and not to be in probation. */
function expectDataIntact({ cluster }: Running, before: ReadonlyMap<NodeId, number>): void {
  program.isNewer = true;
  cluster.startAll();
  cluster.awaitLeader(10_000);
  for (const [id, lastIndex] of before) {
    const status = must(cluster.replica(id), "its replica").raft.status();
    expect(status.probation).toBe(false);
    expect(status.bootLastIndex).toBeGreaterThanOrEqual(lastIndex);
  }
}

/** Stops all processes and returns each node's durable index. */
function stopAll(cluster: SimCluster): Map<NodeId, number> {
  const durable = new Map<NodeId, number>();
  for (const id of cluster.ids) {
    durable.set(id, must(cluster.replica(id), "its replica").raft.status().durable);
    cluster.crash(id, "process");
  }
  return durable;
}

test("an older version exits on a checkpoint in a newer format and leaves the data intact", () => {
  program.isNewer = true;
  const running = begin();
  running.cluster.world.runFor(2_500);
  const before = stopAll(running.cluster);
  program.isNewer = false;
  expectRejections(running);
  expectDataIntact(running, before);
});

test("an older version exits on a log entry in a newer format and leaves the data intact", () => {
  program.isNewer = true;
  const running = begin();
  const { cluster } = running;
  const { raft } = must(cluster.replica(cluster.awaitLeader(10_000)), "its replica");
  const propose = raft.propose.bind(raft);
  vi.spyOn(raft, "propose").mockImplementation((batch) => {
    for (const data of batch) data[0] = NEWER;
    return propose(batch);
  });
  cluster.world.runFor(300);
  const before = stopAll(cluster);
  program.isNewer = false;
  expectRejections(running);
  expectDataIntact(running, before);
});

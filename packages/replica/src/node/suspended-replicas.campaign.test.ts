/** Tests how much a starting node loads if its files exceed its memory budget. */
import { crc32 } from "node:zlib";
import { groupId } from "@kqueuey/base";
import { QueueMachine } from "@kqueuey/queue";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { expect, test, vi } from "vitest";
import { memoryMonitorDefaults } from "../../test/default-deps.ts";
import { MemoryMonitor } from "../budgets/memory-monitor.ts";
import { DedupStore } from "../dedup/dedup-store.ts";
import { SuspendedReplicas } from "./suspended-replicas.ts";

const MIB = 1_048_576;
const GROUP = groupId(0);

function startNode(budgetBytes: number) {
  const ignore = (): undefined => undefined;
  const deps = {
    ...memoryMonitorDefaults(),
    measure: () => new Map(),
    otherMembers: () => [],
    report: ignore,
  };
  const monitor = new MemoryMonitor(budgetBytes, deps);
  const log = vi.fn();
  const replicas = new SuspendedReplicas({
    running: new Map(),
    monitor,
    sourceOf: ignore,
    call: ignore,
    log,
  });
  return { replicas, log };
}

/** Returns the records of about 0.4 MiB of different ids. */
function chunksOf(period: number): Uint8Array[] {
  const record = (chunk: number, at: number): number[] => [
    at,
    chunk,
    period,
    ...new Array(9).fill(5),
    200,
    ...new Array(200).fill(9),
  ];
  return Array.from({ length: 10 }, (_, chunk) =>
    Uint8Array.from(Array.from({ length: 200 }, (_, at) => record(chunk, at)).flat()),
  );
}

test("a node that restarts with too many ids keeps the newest, logs that, and removes the other files", () => {
  const disk = new MemoryDisk();
  const run = (budgetBytes: number, newPeriods: readonly number[] = []) => {
    const { replicas, log } = startNode(budgetBytes);
    const machine = new QueueMachine({ group: GROUP });
    const store = new DedupStore({ disk, crc32 }, GROUP, replicas.limitOf(GROUP).admitsArchive);
    store.load(machine, () => undefined);
    disk.run();
    for (const startedAt of newPeriods)
      machine.restorePeriod({
        of: "calls",
        startedAt,
        endedAt: 60_000,
        chunks: chunksOf(startedAt),
      });
    for (let file = 0; file < 4; file++) {
      store.persist(machine);
      disk.run();
    }
    const periods = Array.from(machine.archivedPeriods(), ({ startedAt }) => startedAt);
    return { periods, logged: log.mock.calls };
  };
  run(MIB, [8, 9, 10, 11]);
  expect(run(MIB)).toEqual({ periods: [8, 9, 10, 11], logged: [] });
  const warning = ["warn", "memory.ids_evicted", { group: GROUP }];
  expect(run(MIB / 16)).toEqual({ periods: [10, 11], logged: [warning] });
  expect(run(MIB)).toEqual({ periods: [10, 11], logged: [] });
});

test("a group with few ids keeps them although an earlier group has used up the budget", () => {
  const { replicas } = startNode(10 * MIB);
  expect(replicas.limitOf(groupId(1)).admitsArchive(11 * MIB)).toBe(true);
  const { admitsArchive } = replicas.limitOf(groupId(2));
  expect([admitsArchive(MIB / 2), admitsArchive(MIB)]).toEqual([true, false]);
});

test("a node warns once before it loads metadata that is far above its budget", () => {
  const { replicas, log } = startNode(2 * MIB);
  const limit = replicas.limitOf(GROUP);
  for (const warnings of [0, 1, 1]) {
    expect(limit.admitsUnit({ bytes: 2 * MIB, heapBytes: 0 })).toBe(true);
    expect(log).toHaveBeenCalledTimes(warnings);
  }
});

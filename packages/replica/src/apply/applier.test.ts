/** Tests the order, limits and notifications with which committed entries are applied. */
import { groupId, incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import {
  encodePurgeQueue,
  type MatchVector,
  NO_REQUEST_ID,
  QueueMachine,
  queueId,
} from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { creationOf, encoded, entryOf, sendOf } from "../testing/manual-log.ts";
import { Applier, BATCH_BYTES, BATCH_MS } from "./applier.ts";

const ORDERS = queueId(1);
const NOW = monotonic(5);

describe("Applier", () => {
  /** The notifications, in order. */
  let events: string[] = [];
  let machine = new QueueMachine({ group: groupId(0) });
  let applier = newApplier();
  let last = 0;
  beforeEach(() => {
    events = [];
    last = 0;
    machine = new QueueMachine({ group: groupId(0) });
    applier = newApplier();
  });

  /** Creates an applier for which a caller waits on the second command of each entry of term 2. */
  function newApplier(): Applier {
    const take = (index: number, at: number) => {
      const settled = ({ kind }: { kind: string }) => events.push(`${kind} in ${index}`);
      return at === 2 ? [undefined, { settled, lost: () => undefined }] : undefined;
    };
    const state = {
      machine,
      appliedTerm: term(1),
      store: {
        readEntries: () => events.push("read"),
        bodiesAdded: (entry: number, count: number) => events.push(`${count} added in ${entry}`),
        bodiesReleased: (entry: number, count: number) =>
          events.push(`${count} released in ${entry}`),
      },
      raft: {
        firstCachedIndex: 1,
        applied: (index: number) => events.push(`applied ${index}`),
        recordMatchVector: (_: unknown, vector: MatchVector) =>
          events.push(`match ${vector[0]?.match}`),
      },
    };
    const observers = {
      proposals: { take },
      clock: {
        raiseFloor: (at: number) => events.push(`time ${at}`),
        observeSynchronized: (at: number) => events.push(`term ${at}`),
      },
      consistency: {
        reached: (index: number, hash: string, nowMs: number) =>
          events.push(`hash ${hash === machine.chainHash} of ${index} at ${nowMs}`),
      },
    };
    const deps = {
      buffers: undefined,
      applied: ({ index }: Entry) => events.push(`${index}`),
      newer: ({ what }: { what: string }) => events.push(`newer: ${what}`),
      later: () => undefined,
      failed: () => undefined,
    };
    return new Applier(state, observers, deps, monotonic(0));
  }

  /** Commits entries with this data. An undefined item becomes a no-op entry. */
  function commit(datas: readonly (Uint8Array | undefined)[], at = 1): void {
    const entries = datas.map((data): Entry => {
      last += 1;
      const about = { term: term(at), index: logIndex(last) };
      if (data === undefined) return { ...about, kind: "noop", data: new Uint8Array(0) };
      return { ...about, kind: "commands", data };
    });
    applier.add({ from: logIndex(last - datas.length + 1), upTo: logIndex(last), entries });
  }
  const run = (upTo = last): number | undefined => {
    applier.beginRun(NOW, upTo);
    return applier.run();
  };

  test("the store learns of new bodies before outcomes are delivered, and of released bodies afterwards", () => {
    const match = { node: nodeId(1), incarnation: incarnation(1), boot: 1, match: logIndex(44) };
    const purge = encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: ORDERS });
    commit([entryOf([creationOf(ORDERS, "orders")], 1_000)]);
    commit([entryOf([sendOf(ORDERS, ["a"]), purge], 2_000, [match]), undefined], 2);
    expect(run()).toBe(3);
    expect(events).toEqual([
      ...["time 1000", "term 1", "1"],
      ...["match 44", "time 2000", "term 2", "2"],
      "3",
      "1 added in 2",
      "done in 2",
      "1 released in 2",
      "applied 3",
    ]);
    expect(applier.lastTerm).toBe(2);
  });

  test("a follower's batch is due after a quiet period, and stays due until it has been applied", () => {
    commit([undefined, undefined]);
    run(1);
    expect(applier.isBatchDue).toBe(true);
    run();
    commit([undefined]);
    expect(applier.isBatchDue).toBe(false);
    applier.beginRun(monotonic(NOW + BATCH_MS), last);
    expect(applier.isBatchDue).toBe(true);
  });

  test("an iteration applies only two entries that have used up their housekeeping steps", () => {
    vi.spyOn(machine, "pending").mockReturnValue(true);
    commit([1, 2, 3].map((timeMs) => entryOf([], timeMs)));
    expect([run(), run()]).toEqual([2, 3]);
  });

  test("a follower's batch is due at once when it is large", () => {
    commit([undefined]);
    run();
    commit([entryOf([sendOf(ORDERS, ["x".repeat(BATCH_BYTES)])], 1_000)]);
    expect(applier.isBatchDue).toBe(true);
  });

  test("entries beyond the iteration's index limit are not applied and cause no notifications", () => {
    expect(applier.lastTerm).toBe(1);
    commit([undefined, undefined, undefined]);
    expect(run(2)).toBe(2);
    events = [];
    expect(run(2)).toBeUndefined();
    expect(events).toEqual([]);
    expect(run(3)).toBe(3);
  });

  test("one iteration stops after the entry that reaches 1 MiB or 1,024 operations", () => {
    const withBody = (bytes: number) => entryOf([sendOf(ORDERS, ["x".repeat(bytes)])], 0);
    const bodyBytes = 1_048_576 - withBody(524_288).length;
    const half = withBody(bodyBytes);
    expect(half.length).toBe(524_288);
    commit([half, half, half, half.slice(0, 20)]);
    expect(run()).toBe(2);
    expect(applier.canContinue).toBe(false);
    expect(run()).toBe(4);
    commit([half, withBody(bodyBytes - 1), undefined]);
    expect(run()).toBe(7);
    const sends = (count: number): Uint8Array =>
      entryOf(
        [
          sendOf(
            ORDERS,
            Array.from({ length: count }, () => ""),
          ),
        ],
        0,
      );
    commit([sends(1_000), sends(23), sends(1), sends(1)]);
    expect(run()).toBe(10);
    expect(run()).toBe(11);
  });

  test("an entry in a newer format stops applying at that entry", () => {
    const later = entryOf([], 0);
    later[0] = 99;
    commit([undefined, later, undefined]);
    expect(run()).toBe(1);
    expect(events).toContain("newer: entry 2");
    expect(run()).toBeUndefined();
    expect(events.filter((each) => each.startsWith("newer"))).toHaveLength(1);
  });

  test("the state hash is reported every 1,024 entries", () => {
    commit(Array.from({ length: 2_050 }, () => undefined));
    run();
    expect(events.filter((each) => each.startsWith("hash"))).toEqual([
      "hash true of 1024 at 5",
      "hash true of 2048 at 5",
    ]);
  });

  test("applying pauses during a snapshot installation, and the snapshot supersedes pending entries", () => {
    const period = {
      of: "calls",
      startedAt: 1,
      endedAt: 2,
      chunks: [new Uint8Array(0)],
    } as const;
    machine.restorePeriod(period);
    commit([undefined, undefined]);
    applier.isInstalling = true;
    expect(run()).toBeUndefined();
    const installed = new QueueMachine({ group: groupId(0) });
    installed.skip(logIndex(10));
    applier.replaceMachine(installed, term(7));
    expect([...installed.archivedPeriods()]).toEqual([period]);
    expect(applier.machine).toBe(installed);
    expect(applier.lastTerm).toBe(7);
    last = 10;
    commit([undefined]);
    expect(run()).toBe(11);
  });
});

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
import { beforeEach, describe, expect, test } from "vitest";
import { Applying } from "./applying.ts";
import { creationOf, encoded, entryOf, sendOf } from "./testing/hand-log.ts";

const ORDERS = queueId(1);
const NOW = monotonic(5);

describe("committed entries", () => {
  /** The notifications, in order. */
  let told: string[] = [];
  let machine = new QueueMachine({ group: groupId(0) });
  let applying = newApplying();
  let last = 0;
  beforeEach(() => {
    told = [];
    last = 0;
    machine = new QueueMachine({ group: groupId(0) });
    applying = newApplying();
  });

  /** Creates an applier for which a caller waits on the second command of each entry of term 2. */
  function newApplying(): Applying {
    const take = (index: number, at: number) => {
      const settled = ({ kind }: { kind: string }) => told.push(`${kind} in ${index}`);
      return at === 2 ? [undefined, { settled, lost: () => undefined }] : undefined;
    };
    const parts = {
      machine,
      appliedTerm: term(1),
      store: {
        readEntries: () => told.push("read"),
        bodiesBorn: (entry: number, count: number) => told.push(`${count} born in ${entry}`),
        bodiesDied: (entry: number, count: number) => told.push(`${count} died in ${entry}`),
      },
      raft: {
        applied: (index: number) => told.push(`applied ${index}`),
        noteVector: (_: unknown, vector: MatchVector) => told.push(`match ${vector[0]?.match}`),
      },
    };
    const learners = {
      proposals: { take },
      clock: {
        raiseFloor: (at: number) => told.push(`time ${at}`),
        hearSettled: (at: number) => told.push(`term ${at}`),
      },
      watch: {
        reached: (index: number, hash: string, nowMs: number) =>
          told.push(`hash ${hash === machine.chainHash} of ${index} at ${nowMs}`),
      },
    };
    const outside = {
      applied: ({ index }: Entry) => told.push(`${index}`),
      newer: ({ what }: { what: string }) => told.push(`newer: ${what}`),
      later: () => undefined,
      failed: () => undefined,
    };
    return new Applying(parts, learners, outside, monotonic(0));
  }

  /** Commits entries with this data. An undefined item becomes a no-op entry. */
  function commit(datas: readonly (Uint8Array | undefined)[], at = 1): void {
    const entries = datas.map((data): Entry => {
      last += 1;
      const about = { term: term(at), index: logIndex(last) };
      if (data === undefined) return { ...about, kind: "noop", data: new Uint8Array(0) };
      return { ...about, kind: "commands", data };
    });
    applying.add({ from: logIndex(last - datas.length + 1), upTo: logIndex(last), entries });
  }
  const run = (upTo = last): number | undefined => {
    applying.beginTurn(NOW, upTo);
    return applying.run();
  };

  test("are told of in an order that never has a body read that is not known, or is gone", () => {
    const match = { node: nodeId(1), incarnation: incarnation(1), boot: 1, match: logIndex(44) };
    const purge = encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: ORDERS });
    commit([entryOf([creationOf(ORDERS, "orders")], 1_000)]);
    commit([entryOf([sendOf(ORDERS, ["a"]), purge], 2_000, [match]), undefined], 2);
    expect(run()).toBe(3);
    expect(told).toEqual([
      ...["time 1000", "term 1", "1"],
      ...["match 44", "time 2000", "term 2", "2"],
      "3",
      "1 born in 2",
      "done in 2",
      "1 died in 2",
      "applied 3",
    ]);
    expect(applying.lastTerm).toBe(2);
  });

  test("wait while they may not be applied, and nobody is told then", () => {
    expect(applying.lastTerm).toBe(1);
    commit([undefined, undefined, undefined]);
    expect(run(2)).toBe(2);
    told = [];
    expect(run(2)).toBeUndefined();
    expect(told).toEqual([]);
    expect(run(3)).toBe(3);
  });

  test("are applied for 1 MiB or 1,024 operations in a turn, and what the last of them has more", () => {
    const withBody = (bytes: number) => entryOf([sendOf(ORDERS, ["x".repeat(bytes)])], 0);
    const bodyBytes = 1_048_576 - withBody(524_288).length;
    const half = withBody(bodyBytes);
    expect(half.length).toBe(524_288);
    commit([half, half, half, half.slice(0, 20)]);
    expect(run()).toBe(2);
    expect(applying.mayGoOn).toBe(false);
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

  test("of a later program end it: neither they nor what follows is applied", () => {
    const later = entryOf([], 0);
    later[0] = 99;
    commit([undefined, later, undefined]);
    expect(run()).toBe(1);
    expect(told).toContain("newer: entry 2");
    expect(run()).toBeUndefined();
    expect(told.filter((each) => each.startsWith("newer"))).toHaveLength(1);
  });

  test("have the state's hash compared every 1,024 entries", () => {
    commit(Array.from({ length: 2_050 }, () => undefined));
    run();
    expect(told.filter((each) => each.startsWith("hash"))).toEqual([
      "hash true of 1024 at 5",
      "hash true of 2048 at 5",
    ]);
  });

  test("wait for a snapshot that comes in, which takes the place of all that were to come", () => {
    const age = { of: "calls", startedAt: 1, endedAt: 2, chunks: [new Uint8Array(0)] } as const;
    machine.restoreGeneration(age);
    commit([undefined, undefined]);
    applying.isInstalling = true;
    expect(run()).toBeUndefined();
    const installed = new QueueMachine({ group: groupId(0) });
    installed.skip(logIndex(10));
    applying.replaceMachine(installed, term(7));
    expect([...installed.archivedGenerations()]).toEqual([age]);
    expect(applying.machine).toBe(installed);
    expect(applying.lastTerm).toBe(7);
    last = 10;
    commit([undefined]);
    expect(run()).toBe(11);
  });
});

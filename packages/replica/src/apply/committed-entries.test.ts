/** Tests the queue of committed entries, including reads from the store. */
import { logIndex, term } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { GroupStore, StoreFailure } from "@kqueuey/storage";
import { beforeEach, describe, expect, test } from "vitest";
import { CommittedEntries } from "./committed-entries.ts";

const entryAt = (index: number, text = ""): Entry => ({
  term: term(1),
  index: logIndex(index),
  kind: "commands",
  data: new TextEncoder().encode(text),
});

/** Builds the range from `from` to `upTo`, with `inMemory` of its entries in memory. */
function range(from: number, upTo: number, inMemory: number) {
  const entries = Array.from({ length: inMemory }, (_, at) => entryAt(from + at));
  return { from: logIndex(from), upTo: logIndex(upTo), entries };
}

describe("CommittedEntries", () => {
  type Read = Parameters<GroupStore["readEntries"]>;
  let reads: Read[] = [];
  let failures: StoreFailure[] = [];
  let committed = new CommittedEntries({
    store: { readEntries: () => undefined },
    later: () => undefined,
    failed: () => undefined,
  });
  beforeEach(() => {
    reads = [];
    failures = [];
    committed = new CommittedEntries({
      store: { readEntries: (...read) => reads.push(read) },
      later: (task) => task(),
      failed: (failure) => failures.push(failure),
    });
  });

  /** Takes all available entries and returns their indexes. */
  const takeAll = (): number[] => {
    const taken: number[] = [];
    for (let next = committed.next(); next !== undefined; next = committed.next()) {
      taken.push(next.index);
      if (taken.length > 100) throw new Error("the queue does not terminate");
    }
    return taken;
  };
  /** Completes the oldest read with `count` entries and returns the requested range. */
  const completeRead = (count: number, text = ""): string => {
    const [request, done] = reads.shift() ?? [];
    if (request === undefined || done === undefined) return "nothing";
    const value = Array.from({ length: count }, (_, at) => entryAt(request.from + at, text));
    done({ ok: true, value });
    return `${request.from} to ${request.upTo}`;
  };

  test("entries are returned in order, from memory immediately and from the store in batches", () => {
    committed.add(range(1, 2, 2));
    committed.add(range(3, 7, 0));
    committed.add(range(8, 9, 2));
    expect(takeAll()).toEqual([1, 2]);
    expect(takeAll()).toEqual([]);
    expect(reads).toHaveLength(1);
    expect(reads[0]?.[0].bytesMax).toBe(4 * 1_048_576);
    expect(completeRead(3)).toBe("3 to 7");
    expect(takeAll()).toEqual([3, 4, 5]);
    expect(completeRead(2)).toBe("6 to 7");
    expect(takeAll()).toEqual([6, 7, 8, 9]);
    expect(reads).toEqual([]);
  });

  test("a failed read is reported and returns no entries", () => {
    committed.add(range(1, 2, 0));
    takeAll();
    const failure = { code: "io", message: "" } as const;
    reads.shift()?.[1]({ ok: false, failure });
    expect(failures).toEqual([failure]);
    expect(takeAll()).toEqual([]);
    // Retrying would spin until the node stops.
    expect(reads).toEqual([]);
    committed.clear();
    committed.add(range(10, 12, 0));
    expect(takeAll()).toEqual([]);
    expect(reads).toHaveLength(1);
  });

  test("clear drops all queued entries, including those being read from the store", () => {
    committed.add(range(1, 3, 3));
    expect(committed.next()?.index).toBe(1);
    committed.clear();
    committed.add(range(10, 12, 0));
    takeAll();
    committed.clear();
    completeRead(3, "late");
    expect(takeAll()).toEqual([]);
    committed.add(range(20, 21, 0));
    takeAll();
    committed.clear();
    committed.add(range(30, 31, 0));
    expect(completeRead(2, "late")).toBe("20 to 21");
    expect(takeAll()).toEqual([]);
    expect(completeRead(2)).toBe("30 to 31");
    expect(takeAll()).toEqual([30, 31]);
  });

  test("a stale read does not replace entries that are now in memory", () => {
    committed.add(range(1, 2, 0));
    takeAll();
    committed.clear();
    committed.add(range(1, 1, 1));
    completeRead(2, "late");
    expect(committed.next()?.data).toHaveLength(0);
  });
});

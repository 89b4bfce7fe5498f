/** Tests from which time a replica that has loaded a checkpoint knows that it has every deduplication key. */
import { ByteWriter, groupId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { raiseLevel } from "../src/apply/levels/raise-level.ts";
import { COMMAND, REQUEST_HASH } from "../src/format/commands/command.ts";
import { asBatchHash, asKeyHash } from "../src/format/dedup/request-hash.ts";
import { rulesOf } from "../src/format/level-rules.ts";
import { Core } from "../src/state/core.ts";
import type { ArchivedPeriod } from "../src/state/dedup/archived-period.ts";
import { decodeHeader, HeaderUnit } from "../src/views/checkpoints/header-unit.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const QUEUE = 1;

/** A Raft group whose ledger records keys. */
class Group {
  readonly core = new Core(groupId(0));

  constructor(level = 10) {
    this.core.rules = rulesOf(level);
  }

  /** Starts a period at each time, and records a new key, the same key again as after a release, and a batch key. */
  record(...times: readonly number[]): void {
    const { requests } = this.core;
    for (const now of times) {
      requests.advance(now);
      for (const [sequence, mark] of [asKeyHash, asKeyHash, asBatchHash].entries()) {
        const hash = new Uint8Array(16);
        new DataView(hash.buffer).setUint32(0, now + 1);
        const outcome = new ByteWriter();
        outcome.u8(COMMAND.send);
        outcome.u48(QUEUE);
        outcome.u48(sequence + 1);
        outcome.u16(1);
        const id = Uint8Array.of(REQUEST_HASH, ...mark(hash));
        requests.record(id, outcome.view(), { now, hasNarrowWindow: false });
      }
    }
  }

  get periods(): readonly ArchivedPeriod[] {
    return [...this.core.requests.archive.periods()].filter(({ of }) => of === "keys");
  }

  /** Loads the header, restores the periods, and returns the time up to which keys may be missing. */
  lostUntilWith(periods: readonly ArchivedPeriod[]): number {
    const loaded = new Core(groupId(0));
    expect(decodeHeader(loaded, this.core.units.bytesOf(new HeaderUnit(this.core)))).toBe(true);
    for (const period of periods) loaded.requests.archive.restore(period);
    return loaded.requests.archive.keysLostUntil(QUEUE);
  }
}

/** Has two periods in each of the hours 1 to 3. Those of hour 3 are still in the ledger. */
function threeHours(level?: number): Group {
  const group = new Group(level);
  for (const hour of [1, 2, 3]) group.record(hour * HOUR_MS, hour * HOUR_MS + MINUTE_MS);
  return group;
}

describe("the keys of a loaded checkpoint", () => {
  test("no key is missing once every period has been restored, even twice", () => {
    const group = threeHours();
    expect(group.lostUntilWith([])).toBe(3 * HOUR_MS);
    expect(group.lostUntilWith([...group.periods, ...group.periods])).toBe(0);
  });

  test("a period that is missing or empty makes its own hour incomplete, but no later one", () => {
    const group = threeHours();
    const emptied = group.periods.map((each, at) => (at === 0 ? { ...each, chunks: [] } : each));
    expect(group.lostUntilWith(group.periods.slice(1))).toBe(2 * HOUR_MS + MINUTE_MS);
    expect(group.lostUntilWith(emptied)).toBe(2 * HOUR_MS + MINUTE_MS);
  });

  test("a copy of one period under another time does not make up for a missing one", () => {
    const group = threeHours();
    const [, second, ...rest] = group.periods;
    const twice = second ? [second, { ...second, startedAt: second.startedAt + 1 }] : [];
    expect(group.lostUntilWith([...twice, ...rest])).toBe(2 * HOUR_MS + MINUTE_MS);
  });

  test("the keys of an hour that has expired count as missing", () => {
    const group = threeHours();
    group.record(26 * HOUR_MS + 2 * MINUTE_MS);
    expect(group.lostUntilWith(group.periods)).toBe(2 * HOUR_MS + MINUTE_MS);
  });

  test("the keys that left the ledger at level 9 count as missing, also after the upgrade", () => {
    const group = threeHours(9);
    expect(group.lostUntilWith(group.periods)).toBe(3 * HOUR_MS);
    raiseLevel(group.core, 10);
    group.record(5 * HOUR_MS, 6 * HOUR_MS, 7 * HOUR_MS);
    expect(group.lostUntilWith(group.periods)).toBe(3 * HOUR_MS + MINUTE_MS);
  });
});

/** Tests `GroupTable` against a simple model, including its checkpoints and the rejection of malformed units. */

import { ByteReader, ByteWriter, groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import type { Key } from "../../format/keys.ts";
import { HeaderUnit } from "../../views/checkpoints/header-unit.ts";
import { Core } from "../core.ts";
import { decodeFifoUnit } from "../dedup/window-log.ts";
import { NO_REFERENCE } from "../pages/page-pool.ts";
import { GROUP_WORDS, GroupTable } from "./group-table.ts";

const QUEUE = 7;
/** The standard words of a group plus two extra ones. */
const WORDS = GROUP_WORDS + 2;

interface Group {
  readonly number: number;
  messages: number;
  /** 0 if the group is not in the round. */
  ticket: number;
}

/** A table together with a model of it, and the units that its checkpoints have produced. */
class TableWithModel {
  readonly core = new Core(groupId(0));
  readonly table = new GroupTable(this.core, QUEUE, WORDS);
  readonly groups = new Map<number, Group>();
  readonly units = new Map<number, Uint8Array>();
  /** Starts so that the tickets of the test cross 2^32. */
  nextTicket = 0xffff_ff00;

  /** Pairs of keys share their first word, so that they collide in the index. */
  keyOf(group: number): Key {
    return new Uint32Array([group >>> 1, 5, 6, group]);
  }

  /** Adds a message to a group. */
  retain(key: number): void {
    const number = this.table.open(this.keyOf(key));
    const group = this.groups.get(key) ?? this.#begin(key, number);
    this.table.retain(number);
    group.messages += 1;
  }

  /** Checks that a new group has the lowest free number and no leftover data from a previous group. */
  #begin(key: number, number: number): Group {
    const { table, groups } = this;
    const words = [
      table.first(number),
      table.last(number),
      table.messageCount(number),
      table.ticket(number),
    ];
    expect([number, ...words, table.word(number, WORDS - 1)]).toEqual([
      ...[this.#lowestFree(), NO_REFERENCE, NO_REFERENCE],
      ...[0, 0, 0],
    ]);
    table.setFirst(number, number + 1_000);
    table.setLast(number, number + 2_000);
    table.setWord(number, WORDS - 1, number + 3_000);
    const group = { number, messages: 0, ticket: 0 };
    groups.set(key, group);
    return group;
  }

  #lowestFree(): number {
    const taken = new Set([...this.groups.values()].map(({ number }) => number));
    let number = 1;
    while (taken.has(number)) number += 1;
    return number;
  }

  release(key: number, group: Group): void {
    if (group.messages === 1 && group.ticket > 0) this.toggleRound(group);
    this.table.release(group.number);
    group.messages -= 1;
    if (group.messages === 0) this.groups.delete(key);
  }

  /** Toggles whether the group is in the round. */
  toggleRound(group: Group): void {
    if (group.ticket > 0) this.table.leaveRound(group.number);
    else this.table.joinRound(group.number, this.nextTicket);
    group.ticket = group.ticket > 0 ? 0 : this.nextTicket++;
  }

  /** Returns the expected group numbers of the round, in order. */
  round(): number[] {
    const waiting = [...this.groups.values()].filter(({ ticket }) => ticket > 0);
    return waiting.sort((a, b) => a.ticket - b.ticket).map(({ number }) => number);
  }

  checkpoint(): void {
    const { units } = this.core;
    units.begin(undefined, new HeaderUnit(this.core));
    const part = units.next(Number.POSITIVE_INFINITY);
    for (const { key, bytes } of part.units) this.units.set(key, bytes);
    for (const key of part.removed) this.units.delete(key);
    units.end(true);
  }

  /** Loads a new table from the checkpointed units. */
  restored(): GroupTable {
    const table = new GroupTable(new Core(groupId(0)), QUEUE, WORDS);
    for (const [key, bytes] of this.units) {
      const reader = new ByteReader(bytes);
      if (key !== 0 && decodeFifoUnit(reader)?.queueId === QUEUE)
        expect(table.load(Math.floor(key / 8), reader)).toBe(true);
    }
    table.link();
    return table;
  }

  expectSame(table: GroupTable): void {
    const groups = [...this.groups].sort(([, a], [, b]) => a.number - b.number);
    const round = this.round();
    expect([table.count, table.inRound]).toEqual([groups.length, round.length]);
    expect(roundOf(table)).toEqual(round);
    const found = [...table.all()].map((number) => {
      const key = table.keyOf(number);
      return [...key, table.find(key), table.ticket(number)].join();
    });
    const expected = groups.map(([key, { number, ticket }]) => {
      return [...this.keyOf(key), number, ticket].join();
    });
    expect(found).toEqual(expected);
  }
}

function roundOf(table: GroupTable): number[] {
  const round: number[] = [];
  for (let group = table.roundFirst; group !== 0; group = table.nextInRound(group))
    round.push(group);
  return round;
}

describe("GroupTable", () => {
  it.each([1, 2])("the table matches a model, also after a restore (seed %i)", (seed) => {
    const random = new Prng(seed);
    const fixture = new TableWithModel();
    const { table, groups } = fixture;
    for (let step = 1; step <= 4_000; step++) {
      const key = random.between(0, 700);
      const group = groups.get(key);
      // The table grows to three chunks and then shrinks to almost nothing.
      const isGrowing = step < 2_000;
      if (group === undefined) {
        if (isGrowing || random.chance(1, 20)) fixture.retain(key);
      } else if (random.chance(1, 3)) fixture.toggleRound(group);
      else if (random.chance(isGrowing ? 3 : 1, 4)) fixture.retain(key);
      else fixture.release(key, group);
      if (step % 80 === 0) fixture.checkpoint();
      if (step % 400 !== 0) continue;
      fixture.expectSame(table);
      fixture.expectSame(fixture.restored());
      const words = [...groups.values()].map(({ number }) => {
        return [
          table.messageCount(number),
          table.first(number),
          table.last(number),
          table.word(number, WORDS - 1),
        ];
      });
      expect(words).toEqual(
        [...groups.values()].map(({ number, messages }) => {
          return [messages, number + 1_000, number + 2_000, number + 3_000];
        }),
      );
    }
    for (const [key, group] of groups) while (group.messages > 0) fixture.release(key, group);
    fixture.checkpoint();
    expect([...table.units()]).toEqual([]);
    // Only the header unit remains.
    expect([...fixture.units.keys()]).toEqual([0]);
  });

  it("groups take 44 bytes and one bit each, allocated in chunks of 256", () => {
    const { table, keyOf } = new TableWithModel();
    const plain = new GroupTable(new Core(groupId(0)), QUEUE);
    const before = plain.bytes;
    plain.open(keyOf(1));
    expect(plain.bytes).toBe(before + 256 * 44 + 256 / 8);
    expect(table.bytes).toBe(before);
  });

  it("has() is false for group 0, unassigned numbers and removed groups", () => {
    const fixture = new TableWithModel();
    fixture.retain(1);
    fixture.retain(2);
    expect([0, 1, 2, 3, 257].map((group) => fixture.table.has(group))).toEqual([
      false,
      true,
      true,
      false,
      false,
    ]);
    fixture.table.release(1);
    expect([1, 2].map((group) => fixture.table.has(group))).toEqual([false, true]);
  });

  it("dropping the table removes its checkpoint units", () => {
    const fixture = new TableWithModel();
    for (let key = 0; key < 300; key++) fixture.retain(key);
    fixture.checkpoint();
    expect(fixture.units.size).toBe(3);
    fixture.table.drop();
    fixture.checkpoint();
    expect([...fixture.units.keys()]).toEqual([0]);
  });
});

describe("loading a chunk of groups", () => {
  type Written = readonly [position: number, key: number, ticket: number];

  function load(
    table: GroupTable,
    chunkIndex: number,
    groups: readonly Written[],
    count = groups.length,
  ): boolean {
    const writer = new ByteWriter();
    writer.u32(chunkIndex);
    writer.u16(count);
    for (const [position, key, ticket] of groups) {
      writer.u16(position);
      for (const word of [key, 0, 0, 0]) writer.u32(word);
      writer.u48(ticket);
    }
    return table.load(1, new ByteReader(writer.take()));
  }

  it.each<[string, number, readonly Written[], number | undefined]>([
    ["with the highest chunk index", 65_535, [[0, 2, 0]], undefined],
    [
      "with the first and the last position",
      1,
      [
        [0, 2, 0],
        [255, 3, 0],
      ],
      undefined,
    ],
  ])("a checkpointed chunk of groups %s is accepted", (_, chunkIndex, groups, count) => {
    const table = new GroupTable(new Core(groupId(0)), QUEUE);
    expect(load(table, 0, [[0, 1, 0]])).toBe(true);
    expect(load(table, chunkIndex, groups, count)).toBe(true);
    expect(table.count).toBe(1 + groups.length);
  });

  it.each<[string, number, readonly Written[], number | undefined]>([
    ["beyond the highest chunk index", 65_536, [[0, 2, 0]], undefined],
    ["with a chunk index that is already loaded", 0, [[1, 2, 0]], undefined],
    ["without groups", 1, [], undefined],
    ["with fewer groups than its count", 1, [[0, 2, 0]], 2],
    [
      "with more groups than its count",
      1,
      [
        [0, 2, 0],
        [1, 3, 0],
      ],
      1,
    ],
    ["with a position out of range", 1, [[256, 2, 0]], undefined],
    [
      "with a duplicate position",
      1,
      [
        [3, 2, 0],
        [3, 3, 0],
      ],
      undefined,
    ],
    [
      "with positions out of order",
      1,
      [
        [3, 2, 0],
        [1, 3, 0],
      ],
      undefined,
    ],
    ["with a key that another chunk has", 1, [[0, 1, 0]], undefined],
  ])("a checkpointed chunk of groups %s is rejected", (_, chunkIndex, groups, count) => {
    const table = new GroupTable(new Core(groupId(0)), QUEUE);
    expect(load(table, 0, [[0, 1, 0]])).toBe(true);
    expect(load(table, chunkIndex, groups, count)).toBe(false);
  });
});

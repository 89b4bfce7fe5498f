/** Tests how searches that need several slices share the engine. */
import { type ExplainView, type QueueMachine, queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import type { EngineReply } from "../api/engine-request.ts";
import { LONG_SEARCHES_MAX, MessageSearches } from "./message-searches.ts";

const ABSENT: ExplainView = {
  message: undefined,
  deadLetterQueue: undefined,
  blocker: undefined,
  ahead: 0,
  isAheadInGroups: false,
  isNoisy: false,
  isFull: false,
};

class Bench {
  /** The length of an id is the number of slices that its search needs. */
  machine: Pick<QueueMachine, "explain"> = {
    explain: (queue, id, { progress } = {}) => {
      const slices = (progress?.positions.get(queue) ?? 0) + 1;
      progress?.positions.set(queue, slices);
      return slices === id.length ? ABSENT : { ...ABSENT, isPartial: true };
    },
  };
  readonly outcomes: (number | EngineReply)[] = [];
  readonly #deferred: (() => void)[] = [];
  readonly #searches = new MessageSearches(
    () => this.machine,
    (task) => this.#deferred.push(task),
  );

  start(slices: number, ticket = { cancelled: false }): void {
    this.#searches.start({
      queueId: queueId(1),
      ticket,
      id: new Uint8Array(slices),
      done: () => this.outcomes.push(slices),
      fail: (reply) => this.outcomes.push(reply),
    });
  }

  finish(): void {
    while (this.#deferred.length > 0) this.#deferred.shift()?.();
  }
}

test("a short search passes long ones, which give up after 2,000 slices", () => {
  const bench = new Bench();
  for (const slices of [2, 2_000, 2_001, 1]) bench.start(slices);
  expect(bench.outcomes).toEqual([1]);
  bench.finish();
  expect(bench.outcomes).toMatchObject([1, 2, 2_000, { code: "LIMIT_REACHED" }]);
});

test("the number of long searches is limited", () => {
  const bench = new Bench();
  for (let count = 0; count <= LONG_SEARCHES_MAX; count++) bench.start(2);
  expect(bench.outcomes.splice(0)).toMatchObject([{ code: "LIMIT_REACHED" }]);
  bench.finish();
  expect(bench.outcomes).toEqual(Array.from({ length: LONG_SEARCHES_MAX }, () => 2));
});

test("a search does not report a missing queue while a snapshot replaces the state", () => {
  const bench = new Bench();
  bench.start(2);
  bench.machine = { explain: () => undefined };
  bench.finish();
  expect(bench.outcomes).toMatchObject([{ code: "UNAVAILABLE" }]);
});

test("a search ends when its caller has gone", () => {
  const bench = new Bench();
  const ticket = { cancelled: false };
  bench.start(2, ticket);
  bench.start(3);
  ticket.cancelled = true;
  bench.finish();
  expect(bench.outcomes).toEqual([3]);
});

/**
 * Tests the checker of move (redrive) tasks. It must accept a correct run and report a run with a deliberate violation.
 */
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { AuditedDeadLetters } from "../../src/checkers/audited-dead-letters.ts";
import { AuditedMoves } from "../../src/checkers/audited-moves.ts";
import { Counters } from "../../src/checkers/counters.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { History } from "../../src/history/history.ts";
import { creation, entryAt, LogBuilder, receive, send, startMove } from "./log-builder.ts";

function builder(): LogBuilder {
  const auditor = new Auditor();
  const checkers = [
    new LogMatching(auditor),
    new AuditedMoves(auditor),
    new AuditedDeadLetters(auditor),
    new Counters(auditor),
  ];
  return new LogBuilder(checkers);
}

/** Starts a task that moves three messages from queue 1 to queue 2, by default two per second. */
function started(perSecond = 2): LogBuilder {
  return builder()
    .apply(0, ...creation(1, "orders"), ...creation(2, "other"), send("a"), send("b"), send("c"))
    .apply(100, startMove(1, { to: 2, perSecond }));
}

describe("audited-moves", () => {
  test("a task that keeps its rate across a pause and completes is accepted", () => {
    const run = started().apply(600).apply(650).apply(4_000).apply(4_500).apply(5_000);
    expect(run.end(new History())).toEqual([]);
  });

  test("dead letters that are redriven and dead-lettered again are accepted", () => {
    const deadLetter = { queueId: 2, group: 0, maximumReceives: 1 };
    const attributes = { deadLetter, visibilityTimeoutMs: 100 } as never;
    const run = builder()
      .apply(0, ...creation(1, "orders", attributes), ...creation(2, "dead"), send("a"))
      .apply(10, receive())
      .apply(200, startMove(2))
      .apply(400, receive())
      .apply(600)
      .apply(800, startMove(2, { task: 2 }))
      .apply(1_000);
    expect(run.end(new History())).toEqual([]);
  });

  test("a replica that moves messages faster than the rate is reported", () => {
    const run = started();
    run.applyAt(1, entryAt(3, 600, []), entryAt(3, 500, []));
    expect(run.end(new History())[0]).toBe(
      "at index 3 node 1 reports a task of queue 1 as running, moved 1 of 3, left []; expected running, 0 of 3, left []",
    );
  });

  test("a task whose next step is long overdue is reported", () => {
    expect(started().apply(20_000).end(new History())).toEqual([
      "a move step of orders was due at 600, but ran at 20000",
    ]);
  });
});

/** Tests how much work the schedule runner does at a time, and when it does none. */
import { crc32 } from "node:zlib";
import { monotonic, must } from "@kqueuey/base";
import {
  encodeChangeSchedule,
  NO_REQUEST_ID,
  queueId,
  type ScheduleDefinition,
} from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { EVERY_MINUTE } from "../../test/engine-inputs.ts";
import { jobOf, putScheduleOf } from "../../test/job-commands.ts";
import type { Calendar } from "../api/ports.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { encoded, ManualLog } from "../testing/manual-log.ts";
import { testContext } from "../testing/test-context.ts";
import { RunDispatcher } from "./run-dispatcher.ts";
import { PAGE_BYTES_MAX, PAGE_SCHEDULES_MAX, readSchedules } from "./schedule-page.ts";
import {
  BATCH_RETRY_MS,
  BATCH_SCHEDULES_MAX,
  PENDING_BYTES_MAX,
  ScheduleRunner,
} from "./schedule-runner.ts";
import { CALENDAR_CALLS_MAX, RUN_COMMANDS_MAX, TickSource } from "./tick-source.ts";

const QUEUE = queueId(1);
const LARGE = { message: jobOf("x".repeat(60_000)) };

/** A leader with one queue, whose proposals stay pending until the test commits them. */
class Leader {
  readonly log = new ManualLog();
  readonly proposed: { readonly command: Uint8Array; readonly pending: PendingCommand }[] = [];
  readonly warnings: string[] = [];
  readonly next = vi.fn<Calendar["next"]>((...call) => EVERY_MINUTE.next(...call));
  wakes = 0;
  isSuspended = false;
  readonly #ticks = new TickSource({
    calendar: { next: this.next },
    crc32,
    log: (_level, event) => this.warnings.push(event),
    wake: () => {
      this.wakes += 1;
    },
  });
  readonly #runner = new ScheduleRunner({
    ticks: this.#ticks,
    machine: () => this.log.machine,
    isSuspended: () => this.isSuspended,
    propose: (command, _operations, pending) => pending && this.proposed.push({ command, pending }),
  });

  constructor(
    count: number,
    definitionOf: (at: number) => Partial<ScheduleDefinition> = () => ({}),
  ) {
    this.log.createListed(QUEUE, "orders");
    for (let at = 0; at < count; at++)
      this.log.write(putScheduleOf(QUEUE, `s${at}`, definitionOf(at)));
  }

  get sent(): number {
    return this.log.machine.available(QUEUE);
  }

  /** Makes one engine run, and returns the number of pending commands. */
  run(): number {
    this.#ticks.beginRun();
    // A replica calls its leader several times per run.
    for (let round = 0; round < 3; round++)
      this.#runner.run(monotonic(this.log.nowMs), this.log.nowMs);
    return this.proposed.length;
  }

  commit(): void {
    const proposed = this.proposed.splice(0);
    const outcomes = this.log.write(...proposed.map(({ command }) => command));
    for (const [at, { pending }] of proposed.entries())
      pending.settled(must(outcomes[at], "an outcome"));
    while (this.#dispatch());
  }

  /** Lets the dispatcher store the runs that have begun. Returns true if it has logged anything. */
  #dispatch(): boolean {
    const { log } = this;
    const before = log.machine.appliedIndex;
    const deps = testContext({
      machine: () => log.machine,
      append: (command) => log.write(command),
      call: (_group, request, done) => {
        const [outcome] = request.kind === "command" ? log.write(request.command) : [];
        if (outcome?.kind !== "job") throw new Error("the queue has not stored the runs");
        done({ kind: "outcome", outcome });
      },
    });
    new RunDispatcher(deps, { runEnded: () => undefined }).run(monotonic(log.nowMs), log.nowMs);
    return log.machine.appliedIndex > before;
  }

  /** Sets the clock and runs until nothing is due. Returns the number of commands of each run. */
  settleAt(nowMs: number): number[] {
    this.log.nowMs = nowMs;
    const counts: number[] = [];
    while (this.run() > 0) {
      if (counts.push(this.proposed.length) > 1_000) throw new Error("the runner never stops");
      this.commit();
    }
    return counts;
  }
}

describe("ScheduleRunner", () => {
  test("while no schedule is due, the runner reads none", () => {
    const leader = new Leader(1);
    leader.settleAt(1_000);
    const read = vi.spyOn(leader.log.machine.jobs, "dueSchedules");
    expect(leader.settleAt(59_999)).toEqual([]);
    expect(read).not.toHaveBeenCalled();
    expect(leader.settleAt(60_000)).toEqual([1]);
  });

  test("schedules that are due together fire in bounded batches, with one calendar call per run", () => {
    const leader = new Leader(2 * BATCH_SCHEDULES_MAX + 1);
    leader.settleAt(1_000);
    leader.next.mockClear();
    leader.log.nowMs = 60_000;
    expect([leader.run(), leader.next.mock.calls.length]).toEqual([RUN_COMMANDS_MAX, 1]);
    for (let run = 0; run < 10; run++) leader.run();
    expect(leader.proposed).toHaveLength(BATCH_SCHEDULES_MAX);
    leader.settleAt(60_000);
    expect(leader.sent).toBe(2 * BATCH_SCHEDULES_MAX + 1);
  });

  test("different expressions are evaluated a few per run, and the next run is requested at once", () => {
    const leader = new Leader(2 * CALENDAR_CALLS_MAX + 1, (at) => ({ cron: `${at} * * * *` }));
    expect(leader.run()).toBe(CALENDAR_CALLS_MAX);
    expect(leader.next).toHaveBeenCalledTimes(CALENDAR_CALLS_MAX);
    expect(leader.wakes).toBeGreaterThan(0);
    expect([leader.run(), leader.run()]).toEqual([
      2 * CALENDAR_CALLS_MAX,
      2 * CALENDAR_CALLS_MAX + 1,
    ]);
  });

  test("large messages are limited per run and in flight", () => {
    const leader = new Leader(40, () => LARGE);
    leader.settleAt(1_000);
    leader.log.nowMs = 60_000;
    expect(leader.run()).toBe(5);
    for (let run = 0; run < 10; run++) leader.run();
    expect(leader.proposed).toHaveLength(Math.ceil(PENDING_BYTES_MAX / 60_000));
    leader.settleAt(60_000);
    expect(leader.sent).toBe(40);
  });

  test.each([
    ["once", 7],
    ["skip", 6],
  ] as const)(
    "after an outage under the rule %s, each tick of the last minute is sent, and %i in all",
    (missed, count) => {
      const leader = new Leader(1, () => ({ everyMs: 10_000, missed }));
      leader.settleAt(1_000);
      leader.settleAt(3_600_000);
      expect(leader.sent).toBe(count);
      expect(leader.log.machine.jobs.schedule(QUEUE, "s0")?.nextTickMs).toBe(3_601_000);
    },
  );

  test("a suspended runner proposes nothing, and continues afterwards", () => {
    const leader = new Leader(1);
    leader.settleAt(1_000);
    leader.isSuspended = true;
    expect(leader.settleAt(60_000)).toEqual([]);
    leader.isSuspended = false;
    expect(leader.settleAt(61_000)).toEqual([1]);
  });

  test("a lost proposal is repeated after a pause", () => {
    const leader = new Leader(1);
    leader.run();
    leader.proposed.pop()?.pending.lost();
    expect(leader.settleAt(1_000 + BATCH_RETRY_MS - 1)).toEqual([]);
    expect(leader.settleAt(1_000 + BATCH_RETRY_MS)).toEqual([1]);
  });

  test("a tick that was proposed before a pause of its schedule sends nothing", () => {
    const leader = new Leader(1);
    leader.settleAt(1_000);
    leader.log.nowMs = 60_000;
    leader.run();
    const pause = {
      requestId: NO_REQUEST_ID,
      queueId: QUEUE,
      name: "s0",
      action: "pause",
    } as const;
    leader.log.write(encoded(encodeChangeSchedule, pause));
    leader.commit();
    expect([leader.settleAt(200_000), leader.sent]).toEqual([[], 0]);
  });

  test("no tick is sent early if the clock is set back in the middle of a batch", () => {
    const leader = new Leader(10, () => LARGE);
    leader.settleAt(1_000);
    leader.log.nowMs = 60_000;
    leader.run();
    leader.settleAt(50_000);
    expect(leader.sent).toBe(5);
    leader.settleAt(60_000);
    expect(leader.sent).toBe(10);
  });

  test.each<[string, Calendar["next"]]>([
    ["returns nothing", () => undefined],
    ["returns its argument", (_cron, _zone, afterMs) => afterMs],
    [
      "throws",
      () => {
        throw new Error("no time zone data");
      },
    ],
  ])(
    "a calendar that %s blocks no other schedule, is logged once and is asked again",
    (_how, next) => {
      const count = BATCH_SCHEDULES_MAX + 1;
      const leader = new Leader(count);
      leader.log.write(putScheduleOf(QUEUE, "interval", { everyMs: 50_000 }));
      leader.next.mockImplementation(next);
      leader.settleAt(1_000);
      expect(leader.settleAt(60_000)).toEqual([1]);
      expect(leader.warnings).toEqual(["schedule.calendar_failed"]);
      leader.next.mockImplementation((...call) => EVERY_MINUTE.next(...call));
      leader.settleAt(61_001);
      expect(leader.sent).toBe(1 + count);
      expect(leader.log.machine.jobs.schedule(QUEUE, "s0")?.nextTickMs).toBe(120_000);
    },
  );
});

describe("a page of schedules", () => {
  const pageOf = (
    leader: Leader,
    changes: { name?: string; after?: string; limit?: number },
  ): unknown => {
    const request = {
      kind: "schedules",
      queueId: QUEUE,
      name: "",
      after: "",
      limit: 1_000,
    } as const;
    const reply = readSchedules(leader.log.machine, { ...request, ...changes });
    return reply.kind === "schedules" && [reply.schedules?.length, reply.hasMore];
  };

  test("a page is limited in number and in size, and says whether more follow", () => {
    const small = new Leader(PAGE_SCHEDULES_MAX + 1);
    expect(pageOf(small, {})).toEqual([PAGE_SCHEDULES_MAX, true]);
    expect(pageOf(small, { after: "s0" })).toEqual([PAGE_SCHEDULES_MAX, false]);
    expect(pageOf(small, { limit: 2 })).toEqual([2, true]);
    expect(pageOf(new Leader(20, () => LARGE), {})).toEqual([
      Math.floor(PAGE_BYTES_MAX / 60_000),
      true,
    ]);
  });

  test("a name selects one schedule, and a missing schedule differs from a missing queue", () => {
    const leader = new Leader(3);
    expect([pageOf(leader, { name: "s1" }), pageOf(leader, { name: "s" })]).toEqual([
      [1, false],
      [0, false],
    ]);
    const request = {
      kind: "schedules",
      queueId: queueId(9),
      name: "s1",
      after: "",
      limit: 1,
    } as const;
    expect(readSchedules(leader.log.machine, request)).toMatchObject({ schedules: undefined });
  });
});

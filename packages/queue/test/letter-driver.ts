/** Test support: a dead-letter queue that several queues share, on two replicas that must always agree. */

import { expect } from "vitest";
import { encodeReportRoom } from "../src/format/transfers/transfer-commands.ts";
import {
  type MoveTaskView,
  type QueueAttributeChanges,
  queueId,
  type RecordedSource,
  type RedrivePlan,
} from "../src/index.ts";
import type { PeekOptions } from "../src/views/messages/peek-view.ts";
import type { TestLease } from "./commands.ts";
import { applyEntry, entryOf, type PlainOutcome, resumed } from "./driver.ts";
import { encoded } from "./group-commands.ts";
import { deadLettersTo, JobDriver, type TestJob } from "./job-driver.ts";
import { arriving, deliver } from "./transfer-commands.ts";

/** The shared dead-letter queue. The queues 1 and 2 are its sources. */
export const STORE = 3;

/** Returns the source that the dead letters of a queue record. */
export function from(queue: number): RecordedSource {
  return { kind: "queue", id: queue };
}

/** Before each entry, it loads a second replica from a checkpoint, and applies the entry to both. */
export class LetterDriver extends JobDriver {
  constructor(store: QueueAttributeChanges = {}, sources: QueueAttributeChanges = {}) {
    const source = { ...deadLettersTo(STORE, 1), ...sources };
    super(source, source, store, {});
  }

  override apply(data: Uint8Array): readonly PlainOutcome[] {
    const { machine } = resumed(this);
    expect(machine.checkInvariants()).toBeUndefined();
    const outcomes = super.apply(data);
    expect(applyEntry(machine, this.index, data)).toEqual(outcomes);
    expect(machine.stateHash()).toBe(this.machine.stateHash());
    return outcomes;
  }

  /** Sends messages to a source, and fails them. */
  deadLetter(queue: number, messages: number | readonly TestJob[]): void {
    const jobs = typeof messages === "number" ? Array<TestJob>(messages).fill({}) : messages;
    this.job({ op: "sendJobs", queue, messages: jobs });
    this.fail(queue, this.lease(jobs.length, queue));
  }

  fail(queue: number, leases: readonly TestLease[]): void {
    this.run([{ op: "release", queue, leases }]);
  }

  /** Delivers one dead letter of each of these queues from another Raft group. All have the same message group. */
  arrive(sources: readonly number[], isFifo = false): void {
    const letters = sources.map((sourceQueue, at) =>
      arriving(STORE, { sourceQueue, originSequence: at + 1, isFifo, group: "g" }),
    );
    this.run([deliver(this.index, ...letters)]);
  }

  /** Returns the counts by the id of the source, which is 0 for the messages that have none. */
  counts(queue = STORE): Record<number, number> {
    const counts = this.machine.sources(queueId(queue))?.counts ?? [];
    return Object.fromEntries(counts.map(({ source, count }) => [source.id, count]));
  }

  /** Returns the sequence numbers that a peek of the store lists. */
  listed(options: Partial<PeekOptions> = {}): readonly number[] | undefined {
    return this.machine
      .peek(queueId(STORE), { order: "all", after: 0, limit: 100, before: 2 ** 40, ...options })
      ?.messages.map(({ sequence }) => sequence);
  }

  /** Starts a redrive of the store. */
  redrive(plan: Partial<RedrivePlan>, destination?: number): void {
    const whole = { before: 2 ** 40, routes: [], rest: undefined, ...plan };
    this.run([{ op: "startMove", queue: STORE, task: 1, destination, plan: whole }]);
  }

  /** Lets the redrive take a step, and first gives it room in these queues of other Raft groups. */
  step(...targets: readonly number[]): void {
    for (const target of targets) {
      this.advance(1_000);
      const report = { source: STORE, target, room: 100 };
      const command = encoded((writer) => encodeReportRoom(writer, report));
      this.apply(entryOf(command, this.timeMs));
    }
    this.advance(1_000);
  }

  get task(): MoveTaskView | undefined {
    return this.machine.moveTasks(queueId(STORE))?.[0];
  }
}

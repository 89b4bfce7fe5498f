/** Test support: encodes the commands of job control from plain values, and applies them one entry at a time. */

import { ByteWriter, clusterTime, encodeUtf8, groupId, wallTime } from "@kqueuey/base";
import type { JobRelease, MessageChange } from "../src/format/commands/job-commands.ts";
import { BLOCK_BYTES, markPlace, type PlaceState } from "../src/format/fan-in/place-block.ts";
import { LEVEL_MAX } from "../src/format/limits.ts";
import type { ScheduleChange, Tick } from "../src/format/schedules/schedule-commands.ts";
import {
  BLOCK_PLACES,
  type ChildReport,
  EntryBuilder,
  encodeCancelMatching,
  encodeChangeMessage,
  encodeChangeSchedule,
  encodeComplete,
  encodeExtendJobs,
  encodeFireSchedule,
  encodePutSchedule,
  encodeReleaseJobs,
  encodeRemoveMessages,
  encodeReportChildren,
  encodeSendJobs,
  fencingToken,
  type JobMessage,
  type JobOptions,
  type Limit,
  messageId,
  messageIdBytes,
  type ParentAddress,
  type QueueAttributeChanges,
  queueId,
  type Removal,
  type ResultView,
  type ScanStep,
  type ScheduleDefinition,
  sequence,
} from "../src/index.ts";
import { keyOf, requestIdOf, sum32, type TestLease } from "./commands.ts";
import { Driver, entryOf, type PlainOutcome, WALL_AHEAD_MS } from "./driver.ts";
import { leasesOf } from "./fixtures.ts";

/** A message with job options. One for a FIFO queue needs a group. */
export interface TestJob extends JobOptions {
  readonly delayMs?: number | undefined;
  readonly group?: string | undefined;
  readonly deduplicationId?: string | undefined;
}

/** A follow-up message. */
export type TestFollowUp = TestJob & { readonly target: number; readonly isFifo?: boolean };

export type JobCommand = {
  readonly queue: number;
  readonly id?: string | undefined;
  readonly isFlagged?: boolean;
} & (
  | { readonly op: "sendJobs" | "sendFifoJobs"; readonly messages: readonly TestJob[] }
  | { readonly op: "extendJobs"; readonly lease: TestLease; readonly progress: string }
  | ({ readonly op: "releaseJobs"; readonly lease: TestLease } & Partial<
      Pick<
        JobRelease,
        "usesRetryPolicy" | "isPostponed" | "isInterrupted" | "batchCap" | "holdGroupMs" | "failure"
      >
    >)
  | {
      readonly op: "complete";
      readonly lease: TestLease;
      readonly result?: string;
      readonly omissionReason?: string;
      readonly predecessors?: readonly Uint8Array[];
      readonly messages?: readonly TestFollowUp[];
    }
  | ({ readonly op: "changeMessage" } & MessageChange)
  | ({ readonly op: "cancelMatching" } & ScanStep)
  | { readonly op: "removeMessages"; readonly removal: Removal }
  | ({
      readonly op: "putSchedule";
      readonly name: string;
      readonly onlyIfMissing?: boolean;
      readonly job?: TestJob;
    } & Partial<Omit<ScheduleDefinition, "message">>)
  | ({ readonly op: "changeSchedule" } & ScheduleChange)
  | ({ readonly op: "fireSchedule" } & Tick)
);

/** The attributes of a FIFO queue. */
export const FIFO_QUEUE: QueueAttributeChanges = {
  fifo: { deduplicationScope: "queue", contentBasedDeduplication: false },
};

/** Returns a limit of `count` leases per second. */
export function perSecond(count: number, burst: number = count): Limit {
  return { inFlight: 0, rate: { count, perMs: 1_000, burst } };
}

/** Returns a limit on in-flight messages. */
export function atOnce(inFlight: number): Limit {
  return { inFlight, rate: undefined };
}

/** Returns the attribute for a dead-letter queue in the given Raft group. */
export function deadLettersTo(
  queue: number,
  maximumReceives: number,
  group = 0,
): QueueAttributeChanges {
  return { deadLetter: { queueId: queueId(queue), group: groupId(group), maximumReceives } };
}

/** Returns a message with a small body and the given options. */
export function messageOf({ group, deduplicationId, ...options }: TestJob): JobMessage {
  return {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: encodeUtf8("job"),
    groupKey: group === undefined ? undefined : keyOf(group),
    deduplicationKey: deduplicationId === undefined ? undefined : keyOf(deduplicationId),
    ...options,
  };
}

/** Encodes a job command. */
export function encodeJobCommand(command: JobCommand): Uint8Array {
  const writer = new ByteWriter();
  const to = { requestId: requestIdOf(command.id), queueId: queueId(command.queue) };
  const [number, token, ms = 0] = "lease" in command ? command.lease : [1, 1];
  const lease = {
    sequence: sequence(number),
    token: fencingToken(token),
    ms,
    isFlagged: command.isFlagged,
  };
  switch (command.op) {
    case "sendJobs":
    case "sendFifoJobs": {
      const messages = command.messages.map(messageOf);
      encodeSendJobs(writer, { ...to, isFifo: command.op === "sendFifoJobs", messages }, sum32);
      break;
    }
    case "extendJobs":
      encodeExtendJobs(writer, { ...to, leases: [{ ...lease, progress: command.progress }] });
      break;
    case "releaseJobs": {
      const {
        usesRetryPolicy = false,
        isPostponed,
        isInterrupted,
        batchCap,
        holdGroupMs = 0,
        failure = "",
      } = command;
      const leases = [
        { ...lease, usesRetryPolicy, isPostponed, isInterrupted, batchCap, holdGroupMs, failure },
      ];
      encodeReleaseJobs(writer, { ...to, leases });
      break;
    }
    case "complete": {
      const messages = (command.messages ?? []).map((message) => {
        return { ...messageOf(message), target: message.target, isFifo: message.isFifo ?? false };
      });
      const result = encodeUtf8(command.result ?? "");
      const { omissionReason, predecessors } = command;
      encodeComplete(
        writer,
        { ...to, lease, result, omissionReason, messages, predecessors },
        sum32,
      );
      break;
    }
    case "changeMessage":
      encodeChangeMessage(writer, { ...command, ...to });
      break;
    case "cancelMatching":
      encodeCancelMatching(writer, { ...command, ...to });
      break;
    case "removeMessages":
      encodeRemoveMessages(writer, { ...to, messages: [command.removal] });
      break;
    case "putSchedule": {
      const { name, onlyIfMissing = false, job = {} } = command;
      const timing = { cron: "", everyMs: 1_000, timeZone: "UTC" };
      const rules = { missed: "once", overlap: "allow" } as const;
      const definition = { ...timing, ...rules, ...command, message: messageOf(job) };
      encodePutSchedule(writer, { ...to, name, onlyIfMissing, definition }, sum32);
      break;
    }
    case "changeSchedule":
      encodeChangeSchedule(writer, { ...command, ...to });
      break;
    case "fireSchedule":
      encodeFireSchedule(writer, { ...command, ...to, message: messageOf({}), nowMs: 1 }, sum32);
      break;
  }
  return writer.take();
}

/** Encodes a `reportChildren` that gives these places of one parent the same state. */
export function reportOf(
  parent: ParentAddress,
  state: PlaceState,
  indexes: readonly number[],
): Uint8Array {
  const reports = new Map<number, ChildReport>();
  for (const index of indexes) {
    const number = Math.floor(index / BLOCK_PLACES);
    const report = reports.get(number) ?? { parent, number, bits: new Uint8Array(BLOCK_BYTES) };
    markPlace(report.bits, index, state);
    reports.set(number, report);
  }
  const writer = new ByteWriter();
  encodeReportChildren(writer, [...reports.values()]);
  return writer.take();
}

/** One command of each kind, with the number of its message operations. */
export const JOB_COMMANDS: readonly (readonly [JobCommand, number])[] = [
  [
    {
      op: "sendJobs",
      queue: 1,
      messages: [
        { priority: "low", ttlMs: 5, slot: "s", maxDelayMs: 7 },
        { group: "g", delayMs: 1, keepResultMs: 9 },
      ],
    },
    2,
  ],
  [{ op: "sendFifoJobs", queue: 1, messages: [{ group: "g", deduplicationId: "d", ttlMs: 5 }] }, 1],
  [{ op: "extendJobs", queue: 1, lease: [1, 2, 3], progress: "half" }, 1],
  [{ op: "releaseJobs", queue: 1, lease: [1, 2, 3], holdGroupMs: 4, failure: "429" }, 1],
  [{ op: "complete", queue: 1, lease: [1, 2], result: "ok", messages: [{ target: 2 }] }, 2],
  [{ op: "changeMessage", queue: 1, action: "reschedule", message: "s", delayMs: 5 }, 1],
  [{ op: "putSchedule", queue: 1, name: "n", cron: "0 3 * * *", everyMs: 0 }, 1],
  [{ op: "changeSchedule", queue: 1, name: "n", action: "pause" }, 1],
  [{ op: "fireSchedule", queue: 1, name: "n", mode: "send", version: 1, tickMs: 2, nextMs: 3 }, 1],
];

/** A machine with a cluster secret and some queues. Every entry is followed by a check of the invariants. */
export class JobDriver extends Driver {
  protected static readonly level: number = LEVEL_MAX;

  /** Creates the queues 1, 2 and so on with these attributes. */
  constructor(...queues: readonly QueueAttributeChanges[]) {
    super(groupId(0), { level: 1 });
    const creations = queues.map(
      (attributes, i) => ({ op: "create", queue: i + 1, attributes }) as const,
    );
    this.run(
      [{ op: "init", secret: 1 }, { op: "raise", level: new.target.level }, ...creations],
      1_000,
    );
  }

  override apply(data: Uint8Array): readonly PlainOutcome[] {
    const outcomes = super.apply(data);
    const violation = this.machine.checkInvariants();
    if (violation !== undefined) throw new Error(violation);
    return outcomes;
  }

  job(command: JobCommand): PlainOutcome {
    return this.apply(entryOf(encodeJobCommand(command), this.timeMs))[0] ?? {};
  }

  /** Sends messages to the standard queue 1. */
  send(...messages: readonly TestJob[]): PlainOutcome {
    return this.job({ op: "sendJobs", queue: 1, messages });
  }

  lease(limit: number, queue = 1, visibilityMs = 30_000): TestLease[] {
    return leasesOf(this, queue, limit, visibilityMs);
  }

  /** Leases one message, which must be available. */
  leaseOne(queue = 1, visibilityMs = 30_000): TestLease {
    const [lease] = this.lease(1, queue, visibilityMs);
    if (lease === undefined) throw new Error("no message is available");
    return lease;
  }

  /** Leases messages and returns their sequence numbers. */
  take(limit = 100, queue = 1): number[] {
    return this.lease(limit, queue).map(([number]) => number);
  }

  advance(ms: number): void {
    this.run([], this.timeMs + ms);
  }

  /** Applies an entry that starts a grace, after an outage of `ms`. */
  resumeAfter(ms: number): void {
    this.timeMs += ms;
    const times = {
      clusterTimeMs: clusterTime(this.timeMs),
      wallTimeMs: wallTime(this.timeMs + WALL_AHEAD_MS),
    };
    this.apply(new EntryBuilder().finish({ startsGrace: true, ...times }));
  }

  /** Returns the 16-byte id of a message. */
  idOf(number: number, queue = 1): Uint8Array {
    const secret = this.machine.secret ?? new Uint8Array();
    return messageIdBytes(messageId(secret, queueId(queue), sequence(number))) ?? new Uint8Array();
  }

  result(number: number): ResultView | undefined {
    return this.machine.jobs.result(queueId(1), this.idOf(number));
  }

  /** Returns the numbers of available, in-flight and delayed messages. */
  depth(queue = 1): readonly (number | undefined)[] {
    const view = this.machine.describe(queueId(queue));
    return [view?.available, view?.inFlight, view?.delayed];
  }
}

/** A `JobDriver` at feature level 5, for tests of replay and of the upgrade. */
export class Level5Driver extends JobDriver {
  protected static override readonly level: number = 5;
}

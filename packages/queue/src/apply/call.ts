/** The execution context of one command, and the functions that complete a command with an outcome. */

import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { CommandKind } from "../format/commands/command.ts";
import { COMMAND_HEADER_BYTES, REQUEST_HASH, REQUEST_NONE } from "../format/commands/command.ts";
import {
  JOB_RESULTS,
  type JobResult,
  type Outcome,
  type RejectionReason,
  type StoredMessage,
} from "../format/commands/outcome.ts";
import { type CommandSpec, commandSpec, specOfKind } from "../format/entries/command-spec.ts";
import { FLAG_WIDE_WINDOW } from "../format/entries/entry.ts";
import type { QueueId } from "../format/ids.ts";
import type { Key } from "../format/keys.ts";
import { KEY_BYTES, readKey } from "../format/keys.ts";
import { COMMAND_OPERATIONS_MAX } from "../format/limits.ts";
import type { Core } from "../state/core.ts";
import { STEP } from "../state/core.ts";
import type { QueueState } from "../state/queue.ts";
import { countEvent } from "../state/statistics/job-events.ts";
import { LeasedMessages } from "./leased-messages.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * A cursor over the command being executed, with its outcome and its record for retries. One instance is reused for all
 * commands to avoid allocations.
 */
export class Call {
  data: Uint8Array = NO_BYTES;
  view: DataView = new DataView(NO_BYTES.buffer);
  /** The offset of the next field. The command has been validated, so reads stay in bounds. */
  at = 0;
  /** The offset at which the command ends. */
  #end = 0;
  /** The log index of the entry. */
  index = 0;
  /** Whether a caller is waiting for the outcome. */
  needsOutcome = false;
  /** Whether the entry lacks `FLAG_WIDE_WINDOW`, so that the smaller limit on stored request ids applies. */
  hasNarrowWindow = false;
  /** Whether the entry has no other command. */
  isOnlyCommand = false;
  spec: CommandSpec = specOfKind("send");
  queueId: QueueId | 0 = 0;
  /** The request id including its tag, or undefined if the command has none. */
  requestId: Uint8Array | undefined = undefined;
  outcome: Outcome | undefined = undefined;
  /** The encoded outcome that is stored for retries. It stays empty if nothing is to be stored, as for rejections. */
  readonly record: ByteWriter = new ByteWriter(256);
  /** The messages that the current receive has leased. */
  readonly leased: LeasedMessages = new LeasedMessages();
  /** The `SETTLED` result for each receipt of the current command. */
  readonly results: Uint8Array = new Uint8Array(COMMAND_OPERATIONS_MAX);

  get kind(): CommandKind {
    return this.spec.kind;
  }

  /** Starts on a new entry. */
  enter(index: number, data: Uint8Array, needsOutcome: boolean): void {
    this.index = index;
    this.data = data;
    this.view = new DataView(data.buffer, data.byteOffset, data.byteLength);
    this.needsOutcome = needsOutcome;
    this.hasNarrowWindow = ((data[1] ?? 0) & FLAG_WIDE_WINDOW) === 0;
  }

  /** Starts on the validated command at `start`. */
  begin(start: number): void {
    this.spec = commandSpec(this.data, start);
    this.outcome = undefined;
    this.record.truncate(0);
    this.leased.clear();
    const tagAt = start + COMMAND_HEADER_BYTES;
    const tag = this.data[tagAt];
    const length = tag === REQUEST_HASH ? 17 : 1;
    this.requestId = tag === REQUEST_NONE ? undefined : this.data.subarray(tagAt, tagAt + length);
    this.at = tagAt + length;
    this.#end = start + COMMAND_HEADER_BYTES + this.view.getUint32(start + 1, true);
    this.queueId = this.u48() as QueueId | 0;
  }

  u8(): number {
    this.at += 1;
    return this.view.getUint8(this.at - 1);
  }

  u16(): number {
    this.at += 2;
    return this.view.getUint16(this.at - 2, true);
  }

  u32(): number {
    this.at += 4;
    return this.view.getUint32(this.at - 4, true);
  }

  u48(): number {
    const at = this.at;
    this.at = at + 6;
    return this.view.getUint32(at, true) + this.view.getUint16(at + 4, true) * 0x1_0000_0000;
  }

  u53(): number {
    const at = this.at;
    this.at = at + 8;
    return this.view.getUint32(at, true) + this.view.getUint32(at + 4, true) * 0x1_0000_0000;
  }

  text(): string {
    const reader = new ByteReader(this.data, this.at);
    const text = reader.text();
    this.at = reader.position;
    return text;
  }

  /** Returns a reader over the remaining fields of the command. */
  reader(): ByteReader {
    return new ByteReader(this.data, this.at, this.#end);
  }

  /** Whether the command has more bytes, which means that an optional field follows. */
  get hasMore(): boolean {
    return this.at < this.#end;
  }

  /** Reads a 16-byte key. Returns false and reads nothing if the command ends first. */
  key(into: Key): boolean {
    if (this.at + KEY_BYTES > this.#end) return false;
    readKey(this.data, this.at, into);
    this.at += KEY_BYTES;
    return true;
  }

  /** Starts the record from which retries get their outcome. Returns undefined if the command has no request id. */
  beginRecord(): ByteWriter | undefined {
    if (this.requestId === undefined) return undefined;
    this.record.u8(this.spec.recordedKind);
    this.record.u48(this.queueId);
    return this.record;
  }
}

const REASON_CODES: Readonly<Record<RejectionReason, number>> = {
  "queue-not-found": 1,
  "session-expired": 2,
  "request-id-reused": 3,
  "limit-reached": 4,
  "queue-deleted": 5,
  "wrong-group": 6,
  "wrong-state": 7,
  malformed: 8,
  "task-running": 9,
  "task-not-found": 10,
  "in-flight-limit": 11,
  "wrong-kind": 16,
  "not-as-expected": 17,
  "purged-recently": 18,
  moved: 19,
  "queue-full": 20,
  superseded: 21,
  "slot-conflict": 22,
};

/** Rejects the command, which must not have changed anything. */
export function reject(core: Core, call: Call, reason: RejectionReason): void {
  core.chain.mix(STEP.reject);
  core.chain.mix(REASON_CODES[reason]);
  if (call.needsOutcome) call.outcome = { kind: "rejected", reason };
}

/** Rejects a command whose `count` messages would exceed the queue's maximum length. */
export function rejectAsFull(core: Core, call: Call, queue: QueueState, count: number): void {
  countEvent(queue, "refused", count);
  reject(core, call, "queue-full");
}

/** Completes a command whose outcome is a `JobOutcome`. */
export function finishJob(
  core: Core,
  call: Call,
  result: JobResult,
  messages: readonly StoredMessage[] = [],
): void {
  const code = JOB_RESULTS.indexOf(result);
  core.chain.mix(STEP.job);
  core.chain.number(call.queueId);
  core.chain.mix(code);
  const record = call.beginRecord();
  record?.u8(code);
  for (const { queueId, sequence } of messages) {
    record?.u48(queueId);
    record?.u48(sequence);
  }
  if (call.needsOutcome) call.outcome = { kind: "job", result, messages, replayed: false };
}

/** Completes a command whose outcome is `done`. */
export function finish(call: Call, changed: boolean): void {
  call.beginRecord()?.u8(changed ? 1 : 0);
  if (call.needsOutcome) call.outcome = { kind: "done", changed, replayed: false };
}

/** Returns the command's queue. If it does not exist or is a topic, rejects the command and returns undefined. */
export function queueOf(core: Core, call: Call): QueueState | undefined {
  const queue = core.queues.get(call.queueId);
  if (queue !== undefined && queue.topic === undefined) return queue;
  reject(core, call, "queue-not-found");
  return undefined;
}

/** Adds an administrative command to the chain hash. */
export function hashQueueCommand(core: Core, call: Call, id: number): void {
  core.chain.mix(STEP.queue);
  core.chain.mix(call.kind.length * 256 + call.kind.charCodeAt(0));
  core.chain.number(id);
}

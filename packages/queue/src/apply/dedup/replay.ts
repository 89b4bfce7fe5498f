/**
 * Makes retries idempotent: rebuilds the outcome of a retried command from its retry record, the encoded outcome that
 * the first execution stored under the request id (see request-ledger.ts).
 */

import type { GroupId } from "@kqueuey/base";
import { ByteReader, must } from "@kqueuey/base";
import { SCAN_PROGRESS } from "../../format/commands/cancel-matching.ts";
import type { CommandKind } from "../../format/commands/command.ts";
import {
  type GrantedOutcome,
  JOB_RESULTS,
  type JobOutcome,
  type Outcome,
  type ReservedOutcome,
  type SentOutcome,
  type StoredMessage,
} from "../../format/commands/outcome.ts";
import { decodeOriginals, HAS_OCCUPANTS } from "../../format/dedup/originals.ts";
import { decodeReplacements, HAS_REPLACEMENTS } from "../../format/dedup/replacements.ts";
import { type CommandSpec, specOfKind } from "../../format/entries/command-spec.ts";
import type { QueueId, Sequence } from "../../format/ids.ts";
import { TASK_ID_BYTES } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { type Call, reject } from "../call.ts";
import { hasToken } from "../receives/granting.ts";
import { grantedOutcome } from "../receives/receive.ts";

/**
 * Gives the call the outcome of its first execution. A retried receive gets only those of its messages whose leases are
 * still in force.
 */
export function replay(core: Core, call: Call, record: Uint8Array): void {
  const reader = new ByteReader(record);
  if (!matchesCall(reader, call.spec, call.queueId)) {
    reject(core, call, "request-id-reused");
    return;
  }
  core.chain.mix(STEP.replay);
  if (!call.needsOutcome) return;
  if (call.spec.replay === "granted") replayReceive(core, call, reader);
  else call.outcome = outcomeOf(call.spec, call.queueId as QueueId, reader);
}

/** Rebuilds the outcome of any command except a receive, without applying an entry. */
export function replayOutcome(
  call: { readonly kind: Exclude<CommandKind, "receive">; readonly queueId: QueueId | 0 },
  record: Uint8Array,
): Exclude<Outcome, GrantedOutcome> {
  const reader = new ByteReader(record);
  const spec = specOfKind(call.kind);
  if (!matchesCall(reader, spec, call.queueId))
    return { kind: "rejected", reason: "request-id-reused" };
  return outcomeOf(spec, call.queueId as QueueId, reader);
}

function matchesCall(reader: ByteReader, spec: CommandSpec, queueId: QueueId | 0): boolean {
  return reader.u8() === spec.recordedKind && reader.u48() === queueId;
}

function outcomeOf(
  spec: CommandSpec,
  queueId: QueueId,
  reader: ByteReader,
): Exclude<Outcome, GrantedOutcome> {
  switch (spec.replay) {
    case "sent":
      return readSent(reader, queueId);
    case "settled": {
      const count = reader.u16();
      const results = reader.u8() === 1 ? new Uint8Array(count) : reader.raw(count).slice();
      return { kind: "settled", queueId, results, replayed: true };
    }
    case "job":
      return readJobOutcome(reader);
    case "reserved":
      return readReserved(reader);
    case "move": {
      const taskId = reader.raw(TASK_ID_BYTES).slice();
      return { kind: "move", taskId, moved: reader.u48(), replayed: true };
    }
    case "scanned":
      return {
        kind: "scanned",
        ...must(SCAN_PROGRESS.read(reader), "the counts of a step"),
        replayed: true,
      };
    // Only `replayReceive` can rebuild a grant. If a command stores no retry record, this one belongs to another.
    case "granted":
    case "none":
      return { kind: "rejected", reason: "request-id-reused" };
    case "done":
      return { kind: "done", changed: reader.u8() === 1, replayed: true };
  }
}

function readSent(reader: ByteReader, queueId: QueueId): SentOutcome {
  const firstSequence = reader.u48() as Sequence;
  const word = reader.u16();
  const count = word % HAS_OCCUPANTS;
  return {
    kind: "sent",
    queueId,
    firstSequence,
    count,
    ...((word & HAS_REPLACEMENTS) !== 0 && { replacements: decodeReplacements(reader, count) }),
    ...((word & HAS_OCCUPANTS) !== 0 && { occupants: decodeOriginals(reader) }),
    ...(reader.remaining > 0 && { sequences: readSequences(reader, count) }),
    ...(reader.remaining > 0 && { originals: decodeOriginals(reader) }),
    replayed: true,
  };
}

/** The states of a catalogue entry, in the order in which retry records number them. */
export const STATES = ["reserved", "active", "deleting"] as const;

function readReserved(reader: ByteReader): ReservedOutcome {
  return {
    kind: "reserved",
    queueId: reader.u48() as QueueId,
    group: reader.u16() as GroupId,
    placement: reader.u32(),
    state: STATES[reader.u8()] ?? "reserved",
    created: reader.u8() === 1,
    replayed: true,
  };
}

function readJobOutcome(reader: ByteReader): JobOutcome {
  const result = JOB_RESULTS[reader.u8()] ?? "gone";
  const messages: StoredMessage[] = [];
  while (reader.remaining > 0 && reader.ok)
    messages.push({ queueId: reader.u48() as QueueId, sequence: reader.u48() as Sequence });
  return { kind: "job", result, messages, replayed: true };
}

function readSequences(reader: ByteReader, count: number): Float64Array {
  return Float64Array.from({ length: count }, () => reader.u48());
}

function replayReceive(core: Core, call: Call, reader: ByteReader): void {
  const queue = core.queues.get(call.queueId);
  if (queue === undefined) {
    // Only a replica with a waiting caller gets here, so it must not call `reject`, which would change the chain hash.
    call.outcome = { kind: "rejected", reason: "queue-not-found" };
    return;
  }
  const grantFirst = reader.u48();
  const grantCount = reader.u16();
  const leaseMs = reader.u32();
  let token = grantFirst;
  while (reader.remaining > 0) {
    const first = reader.u48();
    const end = first + reader.u16();
    for (let sequence = first; sequence < end; sequence++, token++) {
      const page = queue.find(sequence);
      if (page === undefined) continue;
      const position = sequence - page.firstSequence;
      if (page.state(position) !== STATE.leased || !hasToken(page, position, token)) continue;
      call.leased.add(page, position);
    }
  }
  const grant = { grantFirst, grantCount, leaseMs, replayed: true };
  call.outcome = grantedOutcome(core, call, queue, grant);
}

/**
 * Prepares a keyed batch for the log. Most deduplication keys are only in the archive, which is not replicated state,
 * so the leader removes the parts that it knows and adds their outcomes to that of the remaining command.
 */

import { must } from "@kqueuey/base";
import { wasCancelledBefore } from "../../apply/dedup/cancelled-keys.ts";
import { replayOutcome } from "../../apply/dedup/replay.ts";
import { isWhole, newFromOf } from "../../apply/sends/keyed-batch.ts";
import { requestIdBytes } from "../../format/commands/command.ts";
import {
  countInPart,
  decodeKeyedBatch,
  encodeKeyedBatch,
} from "../../format/commands/keyed-batch.ts";
import type { Outcome, SentOutcome } from "../../format/commands/outcome.ts";
import { messageOfRecord } from "../../format/dedup/key-marks.ts";
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { commandSpec } from "../../format/entries/command-spec.ts";
import { fieldsOf } from "../../format/routing/addressing.ts";
import { keyReleaseOf } from "../../format/routing/key-claim.ts";
import { readSendMessages } from "../../format/routing/send-messages.ts";
import type { Core } from "../../state/core.ts";

/** What a leader proposes for a keyed batch. */
export interface PreparedBatch {
  /** The commands that release the keys of cancelled messages. They must precede `command` in the log. */
  readonly releases: readonly Uint8Array[];
  readonly command: Uint8Array;
  /** Turns the outcome of `command` into that of the whole batch. */
  complete(outcome: Outcome): Outcome;
}

/**
 * Returns undefined if the sender must propose the parts separately. That is the case if an earlier attempt did so, or
 * if a first attempt has a known marker and may therefore need other request ids.
 */
export function prepareKeyedBatch(
  core: Core,
  command: Uint8Array,
  isFirstTry: boolean,
  atMs: number,
): PreparedBatch | undefined {
  const batch = decodeKeyedBatch(command);
  const { queueId, marker } = batch;
  const earlier = core.requests.findAnywhere(marker, atMs);
  const newFrom = earlier && newFromOf(earlier, queueId);
  if (earlier !== undefined && (isFirstTry || newFrom === undefined)) return undefined;
  const of = { kind: batch.isPublish ? "publish" : "send", queueId } as const;
  const known: (SentOutcome | undefined)[] = [];
  const releases: Uint8Array[] = [];
  const parts: Uint8Array[] = [];
  for (const part of batch.parts) {
    const hash = must(requestIdBytes(part), "the request id of a part").subarray(1);
    const record = core.requests.findAnywhere(hash, atMs);
    // The first attempt has released every key that this call may use again.
    const original = record && !earlier && isKeyHash(hash) ? messageOfRecord(record) : undefined;
    const isFree = original !== undefined && wasCancelledBefore(core, original, marker);
    // The sender must propose such a child again, so that it cannot replace a newer message.
    if (isFree && core.rules.hasFlows && isChildInSlot(part)) break;
    if (isFree) releases.push(keyReleaseOf(queueId, original));
    const outcome = record === undefined || isFree ? undefined : replayOutcome(of, record);
    if (outcome === undefined) parts.push(part);
    else if (!isWhole(outcome, countInPart(part))) break;
    known.push(outcome);
  }
  const isUnchanged = earlier === undefined && parts.length === batch.parts.length;
  return {
    releases,
    command: isUnchanged ? command : encodeKeyedBatch({ ...batch, newFrom, parts }),
    complete: (outcome) => (isUnchanged ? outcome : withKnownParts(outcome, known)),
  };
}

function isChildInSlot(part: Uint8Array): boolean {
  const { kind } = commandSpec(part);
  if (kind !== "sendJobs") return false;
  return readSendMessages(kind, part, fieldsOf(part)).some(
    ({ options }) => options.place !== undefined && options.slot !== undefined,
  );
}

function withKnownParts(outcome: Outcome, known: readonly (SentOutcome | undefined)[]): Outcome {
  if (outcome.kind !== "keyed") return outcome;
  const parts: SentOutcome[] = [];
  let next = 0;
  for (const each of known) {
    const part = each ?? outcome.parts[next++];
    if (part === undefined) break;
    parts.push(part);
  }
  return { ...outcome, parts };
}

/**
 * Deduplicates a message whose slot or message group leads to another partition than its deduplication key. The sender
 * first *claims* the key on the key's own route, where every send with that key looks for it, and then stores the
 * message under a request id that is derived from the key. A claim is the retry record of a send without messages.
 *
 *     claimKey  u32 fingerprint of the routing keys
 */
import { ByteWriter } from "@kqueuey/base";
import { COMMAND } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { commandSpec } from "../commands/command-spec.ts";
import { encodeOptions } from "../commands/message-options.ts";
import type { Outcome } from "../commands/outcome.ts";
import type { Core } from "../core.ts";
import { withContent } from "../dedup/request-hash.ts";
import { sequence } from "../ids.ts";
import { type Call, queueOf, reject } from "../operations/call.ts";
import { fieldsOf, queueIdOf } from "./addressing.ts";
import { routeOfSlot } from "./key-routes.ts";
import { readSendMessages } from "./send-messages.ts";

/** The two commands that take the place of a send with a deduplication key. */
export interface KeyClaim {
  /** Equal for sends whose messages go to the same partitions. */
  readonly fingerprint: number;
  readonly claim: Uint8Array;
  readonly send: Uint8Array;
  /** The request id of `send`, which is kept for as long as a deduplication key. */
  readonly sendHash: Uint8Array;
}

/** Distinguishes the request id of the message from that of the claim. It must never change. */
const CLAIMED_CONTENT = 0x6d69_6c63;

/** Converts a valid standard send whose request id is `keyHash`. */
export function keyClaimOf(command: Uint8Array, keyHash: Uint8Array): KeyClaim {
  const queueId = queueIdOf(command);
  const messages = readSendMessages(commandSpec(command).kind, command, fieldsOf(command));
  const keys = messages.map(
    ({ options }) => `${options.groupKey?.join() ?? ""} ${options.slot ?? ""}`,
  );
  const fingerprint = routeOfSlot(keys.join(" "));
  const claim = new ByteWriter();
  const claimStart = begin(claim, COMMAND.claimKey, { kind: "hash", hash: keyHash }, queueId);
  claim.u32(fingerprint);
  end(claim, claimStart);
  const sendHash = withContent(keyHash, CLAIMED_CONTENT);
  const send = new ByteWriter(command.length + 64);
  const sendStart = begin(send, COMMAND.sendJobs, { kind: "hash", hash: sendHash }, queueId);
  send.u16(messages.length);
  for (const { options, offset, length } of messages) {
    // The key in the options tells a sealed partition that it has been claimed.
    encodeOptions(send, { ...options, deduplicationKey: keyHash });
    send.raw(command.subarray(offset, offset + length));
  }
  end(send, sendStart);
  return { fingerprint, claim: claim.take(), send: send.take(), sendHash };
}

/** Returns the fingerprint with which a key was claimed, or undefined if the outcome is not that of a claim. */
export function claimedFingerprint(outcome: Outcome): number | undefined {
  return outcome.kind === "sent" && outcome.count === 0 ? outcome.firstSequence - 1 : undefined;
}

/** Applies `claimKey`. If the key is known, the command is a retry and never gets here. */
export function applyClaimKey(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  if (queue.sealedAtMs !== undefined) {
    reject(core, call, "moved");
    return;
  }
  core.touch(queue);
  queue.keyedAtMs = core.now;
  // The fingerprint takes the place of a sequence number, which cannot be 0.
  const firstSequence = sequence(call.u32() + 1);
  core.chain.number(firstSequence);
  const record = call.beginRecord();
  record?.u48(firstSequence);
  record?.u16(0);
  if (call.needsOutcome)
    call.outcome = { kind: "sent", queueId: queue.id, firstSequence, count: 0, replayed: false };
}

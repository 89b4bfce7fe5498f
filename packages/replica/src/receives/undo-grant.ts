/**
 * Builds and recognises the command that undoes a grant (the leases that one receive created) whose response could not
 * be delivered. The command makes the messages available again and restores their receive counts.
 */
import { ByteWriter, must } from "@kqueuey/base";
import type { GrantedOutcome } from "@kqueuey/queue";
import {
  encodeUndelivered,
  fencingToken,
  NO_REQUEST_ID,
  type RequestId,
  requestIdBytes,
  sequence,
  validateCommand,
} from "@kqueuey/queue";

/** Encodes the command that undoes `grant`. Without a request id, the leader decides whether that is still allowed. */
export function undoGrantCommand(
  { queueId, sequences, tokens }: GrantedOutcome,
  requestId: RequestId = NO_REQUEST_ID,
): Uint8Array {
  const leases = Array.from(sequences, (at, i) => {
    return { sequence: sequence(at), token: fencingToken(must(tokens[i], "a token")) };
  });
  const writer = new ByteWriter();
  encodeUndelivered(writer, { requestId, queueId, leases });
  return writer.take();
}

/** Returns true for a node's undo command. It is sent only once, so a rejection would leave its messages leased. */
export function isUndoGrant(command: Uint8Array): boolean {
  // Client commands have a request id, so this check rules out most commands cheaply.
  if (requestIdBytes(command) !== undefined) return false;
  const valid = validateCommand(command);
  return valid.ok && valid.kind === "undelivered";
}

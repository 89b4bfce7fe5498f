/** Records the claim of a deduplication key, or its revocation. format/routing/key-claim.ts describes the protocol. */

import { sequence } from "../../format/ids.ts";
import { REVOKED } from "../../format/routing/key-claim.ts";
import type { Core } from "../../state/core.ts";
import { type Call, queueOf, reject } from "../call.ts";

/** Applies `claimKey`. If the key is known, the command is a retry and never gets here. */
export function applyClaimKey(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const fingerprint = call.u32();
  // A sealed partition records a revocation, because it may still keep the routing key of the missing message.
  if (queue.sealedAtMs !== undefined && fingerprint !== REVOKED) {
    reject(core, call, "moved");
    return;
  }
  core.touch(queue);
  queue.keyedAtMs = core.now;
  // The fingerprint takes the place of a sequence number, which cannot be 0.
  const firstSequence = sequence(fingerprint + 1);
  core.chain.number(firstSequence);
  const record = call.beginRecord();
  record?.u48(firstSequence);
  record?.u16(0);
  if (call.needsOutcome)
    call.outcome = { kind: "sent", queueId: queue.id, firstSequence, count: 0, replayed: false };
}

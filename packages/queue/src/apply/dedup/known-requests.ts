/** Decides whether the state machine treats a command as a repetition of an earlier one. */

import type { Core } from "../../state/core.ts";
import { ANY_TIME } from "../../state/dedup/dedup-key-archive.ts";

/** Returns the retry record of a request id in the replicated state, or undefined if its command must be executed. */
export function findRetryRecord(core: Core, id: Uint8Array): Uint8Array | undefined {
  return core.requests.find(id, core.rules.outagesEndKeys ? core.now : ANY_TIME);
}

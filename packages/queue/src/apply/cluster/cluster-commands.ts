/** Applies the commands that set the cluster secret and the feature level. */

import type { Core } from "../../state/core.ts";
import { type Call, finish, hashQueueCommand } from "../call.ts";
import { raiseLevel } from "../levels/raise-level.ts";
import { beginHandover } from "../schedules/handover.ts";

/** Applies `initCluster`. Only the first such command sets the secret. */
export function applyInit(core: Core, call: Call): void {
  if (core.secret !== undefined) {
    finish(call, false);
    return;
  }
  core.secret = call.data.slice(call.at, call.at + 32);
  hashQueueCommand(core, call, 0);
  finish(call, true);
}

/** Applies `raiseLevel`. The feature level never decreases. */
export function applyRaiseLevel(core: Core, call: Call): void {
  const level = call.u8();
  const before = core.rules;
  beginHandover(core, level);
  raiseLevel(core, level);
  hashQueueCommand(core, call, level);
  finish(call, core.rules !== before);
}

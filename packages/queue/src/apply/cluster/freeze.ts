/**
 * The two commands with which a backup captures all Raft groups at one instant. Neither changes a queue: they only
 * prove that the group committed nothing between them. See docs/internals/groups/backup.md.
 */
import type { LogIndex } from "@kqueuey/base";
import type { Core } from "../../state/core.ts";
import { type Call, finish, reject } from "../call.ts";

/** Applies `freeze`, whose outcome tells the caller where in the log it is. */
export function applyFreeze(call: Call): void {
  if (call.needsOutcome) call.outcome = { kind: "frozen", index: call.index as LogIndex };
}

/** Applies `endFreeze`, which is accepted only as the sole command of the entry that directly follows its freeze. */
export function applyEndFreeze(core: Core, call: Call): void {
  const attempt = call.u48();
  const freezeIndex = call.u48();
  const followsFreeze = call.index === freezeIndex + 1 && call.isOnlyCommand;
  if (!followsFreeze) {
    reject(core, call, "not-as-expected");
    return;
  }
  core.endedFreeze = { attempt, index: call.index };
  finish(call, true);
}

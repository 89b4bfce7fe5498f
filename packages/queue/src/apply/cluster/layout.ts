/**
 * Stores the layout, which says where the replicas of the data groups belong. The state machine only orders its
 * versions, and the replica package interprets its bytes.
 */
import type { StoredLayout } from "../../format/commands/command.ts";
import { type Core, STEP } from "../../state/core.ts";
import { type Call, finish, reject } from "../call.ts";

/**
 * Applies `setLayout`. Group 0 accepts only the next version, so a change that was derived from an older layout is
 * rejected. A data group copies its placement from group 0, and accepts any later version.
 */
export function applySetLayout(core: Core, call: Call): void {
  const version = call.u32();
  const length = call.u32();
  const current = core.layout?.version ?? 0;
  const isAccepted = core.group === 0 ? version === current + 1 : version > current;
  if (!isAccepted) {
    reject(core, call, "not-as-expected");
    return;
  }
  const layout: StoredLayout = { version, bytes: call.data.slice(call.at, call.at + length) };
  core.layout = layout;
  core.chain.mix(STEP.layout);
  core.chain.number(version);
  finish(call, true);
}

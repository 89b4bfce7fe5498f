/** Applies `claimPlace` and `closeParents`. Both take constant time for each parent that they name. */
import type { ClaimResult } from "../../format/commands/outcome.ts";
import {
  type PlaceClaim,
  readClaimPlace,
  readCloseParents,
} from "../../format/fan-in/parent-commands.ts";
import type { ParentAddress } from "../../format/fan-in/place.ts";
import { CHILDREN_MAX } from "../../format/limits.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Call } from "../call.ts";
import { findWaitingParent, updateProgress } from "./parents.ts";

/** Applies `claimPlace`. */
export function applyClaimPlace(core: Core, call: Call): void {
  const result = claimPlace(core, readClaimPlace(call.reader()));
  if (call.needsOutcome) call.outcome = { kind: "claimed", result };
}

function claimPlace(core: Core, { parent, fingerprint }: PlaceClaim): ClaimResult {
  const found = findWaitingParent(core, parent);
  if (found === undefined) return { kind: "not-waiting" };
  const { message, progress, parents } = found;
  if (progress.isClosed) return { kind: "closed" };
  const { sequence, queueId } = parent;
  const ordinal = parents.claims.find(sequence, fingerprint);
  if (ordinal !== undefined) {
    const index = parents.sentTotal(sequence, progress) + ordinal;
    return { kind: "found", index, state: parents.stateOf(sequence, index) };
  }
  if (progress.total === CHILDREN_MAX) return { kind: "full" };
  core.chain.mix(STEP.claim);
  for (const number of [queueId, sequence, ...fingerprint]) core.chain.number(number);
  core.unmeasured?.add(queueId);
  parents.claims.add(sequence, fingerprint);
  updateProgress(core, message, { ...progress, total: progress.total + 1 });
  return { kind: "added", index: progress.total };
}

/** Applies `closeParents`. */
export function applyCloseParents(core: Core, call: Call): void {
  const isClosed = readCloseParents(call.reader()).map((parent) => closeParent(core, parent));
  if (call.needsOutcome) call.outcome = { kind: "closed", isClosed };
}

/** Returns false if no parent waits at the address. */
function closeParent(core: Core, parent: ParentAddress): boolean {
  const found = findWaitingParent(core, parent);
  if (found === undefined) return false;
  if (found.progress.isClosed) return true;
  core.chain.mix(STEP.close);
  core.chain.number(parent.queueId);
  core.chain.number(parent.sequence);
  updateProgress(core, found.message, { ...found.progress, isClosed: true });
  return true;
}

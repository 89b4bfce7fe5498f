/** Adapts the shared admin client to the cluster page. Its calls go to the node that serves the page. */
import {
  adminClientOn,
  type ClusterAdmin,
  type ClusterMember,
  type PlacementPlan,
  type RemovalPlan,
} from "@kqueuey/client/admin";
import { authorizationOf, hasReason, KQueueyError } from "@kqueuey/contract";
import { sentence } from "../text/format.ts";
import { accessKey, connectionState } from "./clients.ts";
import { UnknownOutcomeError } from "./problem.ts";

export type { RemovalPlan };

/** A membership change may have to wait for another change or for an election. */
const CHANGE_TIMEOUT_MS = 30_000;
/** The list is polled, so it gives up sooner. */
const LIST_TIMEOUT_MS = 4_000;

/** A cluster member as the leader sees it. */
export type Member = Pick<ClusterMember, "id" | "role" | "healthy" | "drained" | "behind">;

/** Whether the cluster's feature level (the version of the replicated features that all nodes use) can be raised. */
export interface NextLevel {
  /** The next level. Undefined if there is none or it cannot be enabled yet. */
  readonly next: number | undefined;
  /** The nodes that block the next level because they run an older version or are unreachable. */
  readonly missing: readonly number[];
}

/** The member list, or the reason why this node does not provide it. */
export type MembersResponse =
  | { readonly kind: "members"; readonly members: readonly Member[]; readonly level: NextLevel }
  /** The leader cannot be reached at the moment. */
  | { readonly kind: "unavailable" }
  | { readonly kind: "rejected"; readonly message: string };

/** A change that the console can request for a member. */
export type MemberRequest =
  | { readonly action: "transfer" | "remove"; readonly node: number }
  | { readonly action: "drain"; readonly node: number; readonly undo: boolean };

/** Fetches the members and the state of the feature level. */
export async function listMembers(signal: AbortSignal): Promise<MembersResponse> {
  try {
    const options = { signal, timeoutMs: LIST_TIMEOUT_MS };
    const { nodes, next, missing } = await admin().listMembers(options);
    return { kind: "members", members: nodes, level: { next, missing } };
  } catch (error) {
    if (!KQueueyError.is(error) || signal.aborted) throw error;
    return error.retryable
      ? { kind: "unavailable" }
      : { kind: "rejected", message: sentence(error.message) };
  }
}

/** Fetches the planner's steps. */
export function getPlan(signal: AbortSignal): Promise<PlacementPlan> {
  return admin().getPlan({ signal, timeoutMs: LIST_TIMEOUT_MS });
}

/** Sends a change request. Returns "pending" if the cluster is still carrying it out in the background. */
export async function changeMember(request: MemberRequest): Promise<"done" | "pending"> {
  // A node that was removed never responds again, so retrying there would only keep the user waiting.
  const unreachable = new AbortController();
  const unsubscribe = connectionState.subscribe(() => {
    if (connectionState.get() === "unreachable") unreachable.abort();
  });
  try {
    await sendChange(request, unreachable.signal);
    return "done";
  } catch (thrown) {
    const error = KQueueyError.from(thrown);
    if (hasReason(error, "removal-pending")) return "pending";
    const isUnknown = unreachable.signal.aborted || error.details["mayHaveHappened"] === true;
    throw isUnknown ? new UnknownOutcomeError(error) : error;
  } finally {
    unsubscribe();
  }
}

/** Performs a dry run of a removal. Throws with the reason if the node cannot be removed. */
export function planRemoval(node: number): Promise<RemovalPlan> {
  return admin().removeMember(node, { dryRun: true });
}

function sendChange(request: MemberRequest, signal: AbortSignal): Promise<unknown> {
  switch (request.action) {
    case "transfer":
      return admin().transferLeadership(request.node, { signal });
    case "remove":
      return admin().removeMember(request.node, { signal });
    case "drain":
      return admin().drainMember(request.node, { undo: request.undo, signal });
  }
}

/** Creates a client for one call, because the access key and the cluster behind this address can both change. */
function admin(): ClusterAdmin {
  const key = accessKey.get();
  return adminClientOn({
    endpoints: [location.origin],
    authorization: key && authorizationOf(key),
    discover: false,
    timeoutMs: CHANGE_TIMEOUT_MS,
    // Omitting credentials stops the browser from showing its own password dialog on a 401.
    fetch: (url, init) =>
      fetch(url, { ...init, credentials: "omit", cache: "no-store", redirect: "error" }),
  });
}

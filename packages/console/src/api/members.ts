/** The console's client for the membership API: plain JSON at `/members`, which any node forwards to the leader. */
import { authorizationOf } from "@kqueuey/contract";
import { sentence } from "../text/format.ts";
import { accessKey } from "./clients.ts";

/** A cluster member as the leader sees it. */
export interface Member {
  readonly id: number;
  readonly role: string;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** The replication lag in log entries. */
  readonly behind: number;
}

/** Whether the cluster's feature level (the version of the replicated features that all nodes use) can be raised. */
export interface NextLevel {
  /** The next level. Undefined if there is none or it cannot be enabled yet. */
  readonly next: number | undefined;
  /** The nodes that block the next level because they run an older version or are unreachable. */
  readonly missing: readonly number[];
}

type FailedResponse =
  /** This node could not forward the request. `leaderUrl` is undefined if there is no leader. */
  | {
      readonly kind: "elsewhere";
      readonly leaderUrl: string | undefined;
      readonly message: string;
      /** The request was received and may still take effect. */
      readonly isOutcomeUnknown?: boolean;
    }
  | { readonly kind: "rejected"; readonly message: string };

/** The member list, or the reason why this node does not provide it. */
export type MembersResponse =
  | { readonly kind: "members"; readonly members: readonly Member[]; readonly level: NextLevel }
  | FailedResponse;

/** A change that the console can request for a member. */
export type MemberRequest =
  | { readonly action: "transfer" | "remove"; readonly node: number }
  | { readonly action: "drain"; readonly node: number; readonly undo: boolean };

/** Fetches the members and the state of the feature level. */
export async function listMembers(signal: AbortSignal): Promise<MembersResponse> {
  const result = await callMembersApi({ signal });
  if (result.kind !== "ok") return result;
  const { next, missing } = result.body;
  return {
    kind: "members",
    members: listOf(result.body["nodes"]).map(memberOf),
    level: {
      next: typeof next === "number" ? next : undefined,
      missing: listOf(missing).map(Number),
    },
  };
}

/** A membership request failed, or its outcome is unknown. */
export class MemberRequestError extends Error {
  /** Whether the request may have taken effect despite the error. */
  readonly isOutcomeUnknown: boolean;

  constructor(message: string, isOutcomeUnknown: boolean) {
    super(sentence(message));
    this.isOutcomeUnknown = isOutcomeUnknown;
  }
}

/** Sends a change request. Throws a `MemberRequestError` if it failed or its outcome is unknown. */
export async function changeMember(request: MemberRequest): Promise<void> {
  await post(request);
}

/** The effect that removing a node would have. */
export interface RemovalPlan {
  readonly does: string;
  /** The number of voters afterwards. `mayFailAfter` is how many failures they can tolerate. */
  readonly votersAfter: number;
  readonly mayFailAfter: number;
}

/** Performs a dry run of a removal. Throws with the reason if the node cannot be removed. */
export async function planRemoval(node: number): Promise<RemovalPlan> {
  const { does, votersAfter, mayFailAfter } = await post({ action: "remove", node, dryRun: true });
  return {
    does: String(does),
    votersAfter: Number(votersAfter),
    mayFailAfter: Number(mayFailAfter),
  };
}

async function post(request: MemberRequest & { readonly dryRun?: true }): Promise<JsonObject> {
  const result = await callMembersApi({ method: "POST", body: JSON.stringify(request) }).catch(
    () => undefined,
  );
  if (result === undefined)
    throw new MemberRequestError("the node did not respond", request.dryRun !== true);
  if (result.kind === "ok") return result.body;
  const isOutcomeUnknown = result.kind === "elsewhere" && result.isOutcomeUnknown === true;
  throw new MemberRequestError(result.message, isOutcomeUnknown);
}

type JsonObject = Readonly<Record<string, unknown>>;

/** The request timeout. A membership change may have to wait for another change or for an election. */
const TIMEOUT_MS = 30_000;

async function callMembersApi({
  signal,
  ...init
}: RequestInit): Promise<{ readonly kind: "ok"; readonly body: JsonObject } | FailedResponse> {
  const key = accessKey.get();
  const headers = {
    "content-type": "application/json",
    ...(key === undefined ? {} : { authorization: authorizationOf(key) }),
  };
  const ends = AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch("/members", {
    ...init,
    signal: signal ? AbortSignal.any([signal, ends]) : ends,
    headers,
    credentials: "omit",
    cache: "no-store",
  });
  const body = recordOf(parse(await response.text()));
  if (response.ok) return { kind: "ok", body };
  const { leader } = body;
  if (response.status === 421) {
    const leaderUrl = typeof leader === "string" ? leader : undefined;
    return {
      kind: "elsewhere",
      leaderUrl,
      message: "This node could not forward the request to the leader. Try again.",
    };
  }
  const message = typeof body["message"] === "string" ? body["message"] : undefined;
  if (response.status === 503 || response.status === 504) {
    const isOutcomeUnknown = body["code"] === "OUTCOME_UNKNOWN";
    const why = message ?? "The cluster has no leader.";
    return { kind: "elsewhere", leaderUrl: undefined, message: why, isOutcomeUnknown };
  }
  return { kind: "rejected", message: message ?? "Your access key lacks the admin right." };
}

function memberOf(value: unknown): Member {
  const { id, role, healthy, drained, behind } = recordOf(value);
  return {
    id: Number(id),
    role: String(role),
    healthy: healthy === true,
    drained: drained === true,
    behind: Number(behind),
  };
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function recordOf(value: unknown): JsonObject {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Client for the membership API: plain JSON at `/members`, which only the leader serves. */
import { authorizationOf } from "@kqueuey/contract";
import { sentence } from "../figures/words.ts";
import { accessKey } from "./node.ts";

/** A cluster member as the leader sees it. */
export interface Member {
  readonly id: number;
  readonly role: string;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** The replication lag in log entries. */
  readonly behind: number;
}

/** Whether the cluster's feature level can be raised. */
export interface NextLevel {
  /** The next level. Undefined if there is none or it cannot be enabled yet. */
  readonly next: number | undefined;
  /** The nodes that block the next level because they run an older version or are unreachable. */
  readonly missing: readonly number[];
}

type NoAnswer =
  /** This node is not the leader. `leaderUrl` is undefined if there is no leader. */
  | {
      readonly kind: "elsewhere";
      readonly leaderUrl: string | undefined;
      readonly message: string;
      /** The request was received and may still take effect. */
      readonly isUndecided?: boolean;
    }
  | { readonly kind: "refused"; readonly message: string };

/** The member list, or the reason why this node does not provide it. */
export type MembersAnswer =
  | { readonly kind: "members"; readonly members: readonly Member[]; readonly level: NextLevel }
  | NoAnswer;

/** A change that the console can request for a member. */
export type MemberOrder =
  | { readonly action: "transfer" | "remove"; readonly node: number }
  | { readonly action: "drain"; readonly node: number; readonly undo: boolean };

/** Fetches the members and the state of the feature level. */
export async function listMembers(signal: AbortSignal): Promise<MembersAnswer> {
  const answer = await ask({ signal });
  if (answer.kind !== "answer") return answer;
  const { next, missing } = answer.told;
  return {
    kind: "members",
    members: listOf(answer.told["nodes"]).map(memberOf),
    level: {
      next: typeof next === "number" ? next : undefined,
      missing: listOf(missing).map(Number),
    },
  };
}

/** A membership request failed, or its outcome is unknown. */
export class OrderError extends Error {
  /** Whether the request may have taken effect despite the error. */
  readonly isUndecided: boolean;

  constructor(message: string, isUndecided: boolean) {
    super(sentence(message));
    this.isUndecided = isUndecided;
  }
}

/** Sends a change request. Throws a `MemberRequestError` if it failed or its outcome is unknown. */
export async function orderMembers(order: MemberOrder): Promise<void> {
  await give(order);
}

/** The effect that removing a node would have. */
export interface Plan {
  readonly does: string;
  /** The number of voters afterwards. `mayFailAfter` is how many failures they can tolerate. */
  readonly votersAfter: number;
  readonly mayFailAfter: number;
}

/** Performs a dry run of a removal. Throws with the reason if the node cannot be removed. */
export async function planRemoval(node: number): Promise<Plan> {
  const { does, votersAfter, mayFailAfter } = await give({ action: "remove", node, dryRun: true });
  return {
    does: String(does),
    votersAfter: Number(votersAfter),
    mayFailAfter: Number(mayFailAfter),
  };
}

async function give(order: MemberOrder & { readonly dryRun?: true }): Promise<Told> {
  const answer = await ask({ method: "POST", body: JSON.stringify(order) }).catch(() => undefined);
  if (answer === undefined) throw new OrderError("the node did not answer", order.dryRun !== true);
  if (answer.kind === "answer") return answer.told;
  const isUndecided = answer.kind === "elsewhere" && answer.isUndecided === true;
  throw new OrderError(answer.message, isUndecided);
}

type Told = Readonly<Record<string, unknown>>;

/** The request timeout. A membership change may have to wait for another change or for an election. */
const CALL_MS = 30_000;

async function ask({
  signal,
  ...init
}: RequestInit): Promise<{ readonly kind: "answer"; readonly told: Told } | NoAnswer> {
  const key = accessKey.get();
  const headers = {
    "content-type": "application/json",
    ...(key === undefined ? {} : { authorization: authorizationOf(key) }),
  };
  const ends = AbortSignal.timeout(CALL_MS);
  const response = await fetch("/members", {
    ...init,
    signal: signal ? AbortSignal.any([signal, ends]) : ends,
    headers,
    credentials: "omit",
    cache: "no-store",
  });
  const told = recordOf(parse(await response.text()));
  if (response.ok) return { kind: "answer", told };
  const { leader } = told;
  if (response.status === 421) {
    const leaderUrl = typeof leader === "string" ? leader : undefined;
    return { kind: "elsewhere", leaderUrl, message: "Another node leads now: ask it." };
  }
  const message = typeof told["message"] === "string" ? told["message"] : undefined;
  if (response.status === 503) {
    const isUndecided = told["code"] === "OUTCOME_UNKNOWN";
    const why = message ?? "No node leads now.";
    return { kind: "elsewhere", leaderUrl: undefined, message: why, isUndecided };
  }
  return { kind: "refused", message: message ?? "Your access key lacks the right admin." };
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

function recordOf(value: unknown): Told {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

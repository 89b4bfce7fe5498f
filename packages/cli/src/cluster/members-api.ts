/** HTTP client for the membership API (`/members`), which the leader serves and other nodes forward. */
import { isRecord, KQueueyError } from "@kqueuey/contract";
import type { CliContext } from "../environment.ts";
import { type ClusterOptions, withClient } from "./cluster-command.ts";
import { MISDIRECTED_STATUS, type NodeAddress, NodeHttp, NoResponse } from "./node-http.ts";

/** The default timeout. A membership change may have to wait for another change or for an election. */
const TIMEOUT_MS = 30_000;
const RETRY_DELAY_MS = 200;

/** A cluster member as the leader sees it. */
export interface ClusterNode {
  readonly id: number;
  readonly role: string;
  readonly peerAddress: string;
  readonly clientUrl: string;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** Undefined if the leader runs an older version; "" if the node has no zone. */
  readonly zone?: string;
  readonly behind: number;
}

/** An invitation whose token can still be used. */
export interface OpenInvitation {
  readonly node: number;
  readonly replaces?: number;
  readonly endsMs: number;
  readonly createdBy?: string;
}

/** Fetches the members and the feature level from the leader. */
export async function listNodes(
  context: CliContext,
  options: ClusterOptions,
): Promise<{
  readonly nodes: readonly ClusterNode[];
  readonly invitations: readonly OpenInvitation[];
  /** The cluster's feature level. `next` is the next level, if all nodes support it. */
  readonly level: number;
  readonly next: number | undefined;
  /** A warning if the loss of one zone would cost the cluster its quorum. */
  readonly risk: string | undefined;
}> {
  const { invitations, level, next, nodes, risk } = await callMembersApi(
    context,
    options,
    undefined,
  );
  return {
    nodes: Array.isArray(nodes) ? nodes.filter(isNode) : [],
    invitations: Array.isArray(invitations) ? invitations.filter(isInvitation) : [],
    level: typeof level === "number" ? level : 1,
    next: typeof next === "number" ? next : undefined,
    risk: typeof risk === "string" ? risk : undefined,
  };
}

/**
 * Sends a request to the current leader, following leader changes until the timeout. Without a request it lists the
 * members.
 */
export async function callMembersApi(
  context: CliContext,
  options: ClusterOptions,
  request: Readonly<Record<string, unknown>> | undefined,
): Promise<Readonly<Record<string, unknown>>> {
  const untilMs = performance.now() + (options.timeout ?? TIMEOUT_MS);
  let within = options;
  const failure: Failure = { why: undefined };
  for (;;) {
    const status = await withClient(context, within, (client) =>
      client.clusterStatus({ signal: context.signal }),
    );
    const leader = status.nodes.find(({ id }) => id === status.leader);
    if (leader === undefined) failure.why = undefined;
    const http = new NodeHttp(context, options, status);
    const json =
      leader && (await sendRequest(leader, { context, http, request, untilMs, failure }));
    if (json !== undefined) return json;
    if (performance.now() + RETRY_DELAY_MS > untilMs) throw unavailable(failure);
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
    within = { ...options, timeout: leftMs(untilMs) };
  }
}

/** Why the most recent attempt failed. */
interface Failure {
  why: string | undefined;
}

function unavailable({ why }: Failure): KQueueyError {
  const text = why ?? "the cluster has no leader: see kqueuey cluster status";
  return new KQueueyError("UNAVAILABLE", text);
}

/** The remaining time as a positive integer, which the client and timers require. */
function leftMs(untilMs: number): number {
  return Math.max(1, Math.ceil(untilMs - performance.now()));
}

/** Sends one request. Returns undefined if the node is unreachable, unavailable or no longer the leader. */
async function sendRequest(
  leader: NodeAddress,
  call: {
    readonly context: CliContext;
    readonly http: NodeHttp;
    readonly request: Readonly<Record<string, unknown>> | undefined;
    readonly untilMs: number;
    readonly failure: Failure;
  },
): Promise<Readonly<Record<string, unknown>> | undefined> {
  const { context, http, request, untilMs, failure } = call;
  const timeout = AbortSignal.timeout(leftMs(untilMs));
  const signal = AbortSignal.any([context.signal, timeout]);
  const result = await http
    .request(leader, { path: "/members", json: request, signal }, true)
    .catch((error: unknown) => {
      if (error instanceof NoResponse) return error;
      throw error;
    });
  if (result instanceof NoResponse) {
    // When a read times out, report the earlier connection error, which is more informative. When a membership change
    // times out, report the timeout, because the change may have taken effect.
    if (timeout.aborted && request === undefined && failure.why !== undefined)
      throw unavailable(failure);
    if (timeout.aborted) {
      throw new KQueueyError("DEADLINE_EXCEEDED", `${result.address} did not respond in time`);
    }
    failure.why = `the leader ${result.address} is unreachable from this machine: ${result.message}`;
    return undefined;
  }
  failure.why = undefined;
  const { url, status, text } = result;
  if (status === MISDIRECTED_STATUS) return undefined;
  const json = parse(text);
  if (status === 200 && json !== undefined) return json;
  // A plain-text 503 comes from the HTTP layer of a node that has just started or cannot serve now.
  if (status === 503 && json === undefined) return undefined;
  const { code, message = text.trim() } = json ?? {};
  // Every membership request can be repeated safely. A transfer that the leader attempted is not repeated, because each
  // attempt pauses writes.
  const isTransient = code === "UNAVAILABLE" || code === "OUTCOME_UNKNOWN";
  const isFailedTransfer = code === "UNAVAILABLE" && /^node \d+ did not /.test(String(message));
  if (isTransient && !isFailedTransfer) {
    failure.why = String(message);
    return undefined;
  }
  if (status === 404) {
    const why = "the node is older than this command: upgrade all nodes first";
    throw new KQueueyError("UNSUPPORTED", `${url.origin} does not support ${url.pathname}: ${why}`);
  }
  throw new KQueueyError(codeOf(code, status), String(message));
}

function codeOf(code: unknown, status: number): KQueueyError["code"] {
  switch (code) {
    case "INVALID_ARGUMENT":
    case "ACCESS_DENIED":
    case "OUTCOME_UNKNOWN":
    case "UNSAFE":
      return code;
    default:
      return status === 401 ? "UNAUTHENTICATED" : "UNAVAILABLE";
  }
}

function parse(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function isInvitation(value: unknown): value is OpenInvitation {
  return (
    isRecord(value) && typeof value["node"] === "number" && typeof value["endsMs"] === "number"
  );
}

function isNode(value: unknown): value is ClusterNode {
  return isRecord(value) && typeof value["id"] === "number" && typeof value["role"] === "string";
}

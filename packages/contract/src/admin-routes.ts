/**
 * The HTTP route that corresponds to each method of `AdminService`. Nodes forward administration requests to each other
 * in this form. The service uses this table too, so a method and its route cannot differ in behaviour, authorization or
 * audit records.
 */
import { fromJsonString, type MessageShape } from "@bufbuild/protobuf";
import { errorFromText } from "./error-reasons.ts";
import { type ErrorCode, isErrorCode, KQueueyError } from "./errors.ts";
import { AdminService } from "./gen/kqueuey/v1/admin_pb.ts";
import { isRecord } from "./unknown-values.ts";

type Methods = typeof AdminService.method;

/** The name of a method of `AdminService`, such as "listMembers". */
export type AdminMethod = keyof Methods;
/** The request message of a method. */
export type AdminRequest<M extends AdminMethod> = MessageShape<Methods[M]["input"]>;
/** The response message of a method. */
export type AdminResponse<M extends AdminMethod> = MessageShape<Methods[M]["output"]>;

/** The HTTP request for one call. */
export interface AdminRoute {
  readonly method: "GET" | "POST" | "DELETE";
  readonly path: string;
  /** The query string without "?". */
  readonly query?: string;
  /** The JSON body. */
  readonly body?: string;
  /** The node that must serve the request. If it is undefined, any node can. */
  readonly servedBy?: "leader" | number;
}

/** The maximum number of access keys in one page of the list. */
export const KEY_PAGE_MAX = 1_000;

const ROUTES: { readonly [M in AdminMethod]: (request: AdminRequest<M>) => AdminRoute } = {
  listMembers: () => ({ method: "GET", path: "/members", servedBy: "leader" }),
  inviteMember: ({ replaces, lastsMs }) => changeMembers({ action: "invite", replaces, lastsMs }),
  revokeInvitation: ({ node }) => changeMembers({ action: "revoke", node }),
  removeMember: ({ node, dryRun }) => changeMembers({ action: "remove", node, dryRun }),
  drainMember: ({ node, undo }) => changeMembers({ action: "drain", node, undo }),
  transferLeadership: ({ node }) => changeMembers({ action: "transfer", node }),
  upgradeCluster: () => changeMembers({ action: "upgrade" }),
  getPlan: () => ({ method: "GET", path: "/members", query: "view=plan", servedBy: "leader" }),
  changePlan: ({ stopped, replicas }) => changeMembers({ action: "plan", stopped, replicas }),
  recoverGroup: ({ group, from, empty }) =>
    changeMembers({ action: "recover", group, from, empty }),
  listKeys: ({ after, limit }) => ({
    method: "GET",
    path: "/access/keys",
    query: `limit=${limit === 0 ? KEY_PAGE_MAX : limit}&after=${encode(after)}`,
  }),
  getKey: ({ id }) => ({ method: "GET", path: `/access/keys/${encode(id)}` }),
  createKey: ({ id, allow, limits, expiresInMs }) =>
    post("/access/keys", { id, allow, limits, expiresInMs }),
  updateKey: ({ id, allow, limits }) =>
    post(`/access/keys/${encode(id)}/update`, { allow, limits }),
  rotateKey: ({ id, keepOldMs }) => post(`/access/keys/${encode(id)}/rotate`, { keepOldMs }),
  revokeKey: ({ id }) => ({ method: "DELETE", path: `/access/keys/${encode(id)}` }),
  resealKeys: () => post("/access/reseal", {}),
  secureCluster: ({ id, secret }) => post("/access/secure", { id, secret }),
  recordBackup: ({ place, madeAtMs }) => ({
    method: "POST",
    path: "/backup",
    query: `place=${encode(place)}&madeAtMs=${madeAtMs}`,
  }),
  listLostMessages: () => ({ method: "GET", path: "/lostz", servedBy: "leader" }),
  discardLostMessages: ({ messages, node }) => ({
    servedBy: node ?? "leader",
    ...post("/lostz", {
      messages: messages.map(({ entry, offset, group }) => ({ entry, offset, group })),
    }),
  }),
};

/** Returns the HTTP request for a call. */
export function adminRouteOf<M extends AdminMethod>(name: M, request: AdminRequest<M>): AdminRoute {
  return ROUTES[name](request);
}

/** Converts a route's HTTP response to the method's response. Throws the `KQueueyError` that it reports. */
export function readAdminRoute<M extends AdminMethod>(
  name: M,
  status: number,
  text: string,
): AdminResponse<M> {
  const body = text === "" ? {} : parseObject(text);
  if (status >= 300 || body === undefined) throw httpError(status, text);
  if (body["isLeader"] === false) {
    const why = "the node is no longer the leader and has no list of lost messages: try again";
    throw new KQueueyError("UNAVAILABLE", why);
  }
  // The routes return the fields of an access key at the top level, and the methods return them in `key`.
  const json = "id" in body ? JSON.stringify({ key: body, ...body }) : text || "{}";
  const schema: Methods[M]["output"] = AdminService.method[name].output;
  return fromJsonString(schema, json, { ignoreUnknownFields: true });
}

const CODE_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  400: "INVALID_ARGUMENT",
  401: "UNAUTHENTICATED",
  403: "ACCESS_DENIED",
  404: "UNSUPPORTED",
  413: "REQUEST_TOO_LARGE",
  429: "THROTTLED",
  501: "UNSUPPORTED",
  507: "STORAGE_FULL",
};

/** Converts an HTTP response that is not the expected one, from a node or from a proxy, to an error. */
export function httpError(status: number, text: string): KQueueyError {
  const { code, message } = parseObject(text) ?? {};
  const why = typeof message === "string" ? message : `HTTP ${status}: ${text.trim()}`;
  if (typeof code === "string" && isErrorCode(code)) return errorFromText(code, why);
  // A node rejects a request with 4xx or 503. Any other status may come from a proxy that lost the node's response.
  const isRejection = (status >= 300 && status < 500) || status === 503;
  const fallback = isRejection ? "UNAVAILABLE" : "OUTCOME_UNKNOWN";
  return new KQueueyError(CODE_BY_STATUS[status] ?? fallback, why);
}

function changeMembers(body: object): AdminRoute {
  return { servedBy: "leader", ...post("/members", body) };
}

function post(path: string, body: object): AdminRoute {
  const toPlain = (name: string, value: unknown): unknown => {
    if (name === "$typeName" || name === "$unknown") return undefined;
    return typeof value === "bigint" ? Number(value) : value;
  };
  return { method: "POST", path, body: JSON.stringify(body, toPlain) };
}

/** Percent-encodes any text. `encodeURIComponent` alone throws for a lone surrogate. */
function encode(text: string): string {
  return encodeURIComponent(text.replace(/\p{Cs}/gu, "\ufffd"));
}

function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

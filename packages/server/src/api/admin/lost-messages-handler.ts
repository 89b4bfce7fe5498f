/**
 * HTTP endpoint `/lostz` for messages whose bodies no node has any more. GET lists lost messages, and POST discards
 * them. Request bodies must be JSON, which a browser does not send cross-origin without a preflight request.
 *
 * For group 0 a node uses its own replica, and `kqueuey cluster lost` calls every node. For a data group the node calls
 * the group's replicas itself. Those requests name the group in the query, and are never passed on again.
 *
 * Callers that predate data groups send only `entry` and `offset`, so the node looks up the group of such a message.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type GroupId, groupId, logIndex, type NodeId, nodeId } from "@kqueuey/base";
import type { GroupSummary } from "@kqueuey/contract";
import type { Replica } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import * as z from "zod";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { isJson, json, parseJson } from "../../http/json.ts";

/** The maximum number of messages that one response lists or one request discards. */
const MESSAGES_MAX = 1_000;
/**
 * A message's offset within its Raft log entry is stored as a 32-bit integer. A larger offset would be truncated and
 * refer to another message after a restart.
 */
const OFFSET_MAX = 0xffff_ffff;
/** The number of groups that are asked at once, which stays below the relay's limit. */
const GROUPS_AT_ONCE = 8;
/** How long a list waits for elections. Older callers would take a partial list for a complete one. */
const ELECTION_WAIT_MS = 5_000;
const RETRY_MS = 100;

const groupSchema = z.number().int().min(0).max(65_535);
const refSchema = z.object({
  entry: z.number().int().min(0),
  offset: z.number().int().min(0).max(OFFSET_MAX),
  group: groupSchema.optional(),
});
const discardSchema = z.object({ messages: z.array(refSchema).min(1).max(MESSAGES_MAX) });
const listSchema = z.object({
  isLeader: z.literal(true),
  count: z.number(),
  messages: z.array(refSchema.extend({ queue: z.string(), messageId: z.string() })),
});

type Ref = z.infer<typeof refSchema>;
type LocatedRef = Ref & { readonly group: number };
/** The lost messages of one or more groups. Those of group 0 have no `group`. */
interface LostList {
  readonly count: number;
  readonly messages: readonly Ref[];
  readonly uncheckedGroups?: readonly number[];
}
type Group = Pick<GroupSummary, "id" | "leader" | "ready" | "isFounding" | "hasQuorum">;

/** Dependencies of the `/lostz` handler. */
export interface LostHandlerDeps {
  /** This node's id. */
  readonly self: number;
  /** Returns this node's replica, or undefined if it has none or is still opening it. */
  replica(group: GroupId): Pick<Replica, "isLeader" | "lost" | "discardLost"> | undefined;
  groups(): readonly Group[];
  /** Returns another node's response, or undefined if that node is unreachable. */
  forward(to: NodeId, request: PlainRequest): Promise<PlainResponse | undefined>;
}

/** Creates the handler for `/lostz`. */
export function createLostHandler(deps: LostHandlerDeps): PlainHandler {
  return { handle: (request) => handle(deps, request) };
}

async function handle(deps: LostHandlerDeps, request: PlainRequest): Promise<PlainResponse> {
  const named = new URLSearchParams(request.query).get("group");
  const parsed = groupSchema.safeParse(Number(named));
  if (!parsed.success) return json(400, { message: "group must be the id of a Raft group" });
  const group = groupId(parsed.data);
  const replica = deps.replica(group);
  if (replica === undefined) {
    const why = group === METADATA_GROUP ? "is starting" : `has no replica of group ${group}`;
    return json(503, { message: `this node ${why}: retry later` });
  }
  const list = async (): Promise<LostList> => {
    const own = { count: replica.lost.count, messages: replica.lost.list(MESSAGES_MAX) };
    return named === null ? await withDataGroups(deps, request, own) : own;
  };
  if (request.method === "GET") return json(200, { isLeader: replica.isLeader, ...(await list()) });
  if (request.method !== "POST") {
    const rejection = json(405, { message: `/lostz supports GET and POST, not ${request.method}` });
    return { ...rejection, headers: { ...rejection.headers, allow: "GET, POST" } };
  }
  if (!isJson(request)) {
    return json(415, { message: "/lostz requires Content-Type application/json" });
  }
  const given = discardSchema.safeParse(parseJson(request.body)).data?.messages;
  if (given === undefined) {
    const form = '{"messages":[{"entry":1,"offset":0}]}';
    return json(400, { message: `expected ${form} with 1 to ${MESSAGES_MAX} messages` });
  }
  const refs = given.every(isLocated) ? given : locate(given, await list());
  if (!Array.isArray(refs)) return refs;
  const own = refs.filter((ref) => ref.group === group);
  const failure =
    (named === null ? await discardInDataGroups(deps, request, refs) : undefined) ??
    (await discardHere(replica, own));
  const discarded = named === null ? refs.length : own.length;
  return failure ?? json(200, { discarded });
}

/** Adds to group 0's list what the leader of each data group has found. */
async function withDataGroups(
  deps: LostHandlerDeps,
  request: PlainRequest,
  own: LostList,
): Promise<LostList> {
  const groups = deps.groups().filter(({ id, isFounding }) => id !== METADATA_GROUP && !isFounding);
  const messages = [...own.messages];
  const get = { ...request, method: "GET", body: new Uint8Array() };
  const uncheckedGroups: number[] = [];
  const untilMs = performance.now() + ELECTION_WAIT_MS;
  let { count } = own;
  for (let at = 0; at < groups.length; at += GROUPS_AT_ONCE) {
    const some = groups.slice(at, at + GROUPS_AT_ONCE);
    const lists = await Promise.all(some.map(({ id }) => askLeader(deps, get, id, untilMs)));
    for (const [index, { id: group }] of some.entries()) {
      const list = lists[index];
      if (list === undefined) uncheckedGroups.push(group);
      count += list?.count ?? 0;
      const listed = list?.messages.slice(0, MESSAGES_MAX - messages.length) ?? [];
      messages.push(...listed.map((message) => ({ ...message, group })));
    }
  }
  return { count, messages, ...(uncheckedGroups.length === 0 ? {} : { uncheckedGroups }) };
}

/** Returns the list of a group's leader. While the group has a quorum but no leader, it retries until `untilMs`. */
async function askLeader(
  deps: LostHandlerDeps,
  request: PlainRequest,
  group: number,
  untilMs: number,
): Promise<LostList | undefined> {
  for (;;) {
    const summary = deps.groups().find(({ id }) => id === group);
    const response = await callReplica(deps, request, { group, node: summary?.leader });
    const list = listSchema.safeParse(parseJson(Buffer.from(response?.body ?? ""))).data;
    const mayWait = summary?.hasQuorum === true && !request.signal.aborted;
    if (list !== undefined || !mayWait || performance.now() >= untilMs) return list;
    await pause(RETRY_MS);
  }
}

function isLocated(ref: Ref): ref is LocatedRef {
  return ref.group !== undefined;
}

/**
 * Gives each message without a group the group that lists it as lost, or group 0 if none does, because a follower of
 * group 0 lists nothing. Returns an error response if the group cannot be determined.
 */
function locate(refs: readonly Ref[], lost: LostList): LocatedRef[] | PlainResponse {
  const located: LocatedRef[] = [];
  for (const ref of refs) {
    if (isLocated(ref)) {
      located.push(ref);
      continue;
    }
    const { entry, offset } = ref;
    const matches = lost.messages.filter((each) => each.entry === entry && each.offset === offset);
    const position = `entry ${entry}, offset ${offset}`;
    if (new Set(matches.map(({ group }) => group)).size > 1) {
      const advice = 'add its "group", or use the kqueuey command of this release';
      return json(400, { message: `several groups have lost a message at ${position}: ${advice}` });
    }
    const [unchecked] = lost.uncheckedGroups ?? [];
    if (matches.length === 0 && unchecked !== undefined) {
      const why = `the message at ${position} may be in group ${unchecked}, which has no reachable leader`;
      return json(503, { message: `${why}: retry later` });
    }
    located.push({ entry, offset, group: matches[0]?.group ?? METADATA_GROUP });
  }
  return located;
}

/** Passes a discard on to the replicas of the data groups that it names. Returns the response if it fails. */
async function discardInDataGroups(
  deps: LostHandlerDeps,
  request: PlainRequest,
  refs: readonly LocatedRef[],
): Promise<PlainResponse | undefined> {
  const discard = { ...request, body: Buffer.from(JSON.stringify({ messages: refs })) };
  const named = new Set(refs.map(({ group }) => group).filter((group) => group !== METADATA_GROUP));
  if (named.size === 0) return undefined;
  const groups = deps.groups().filter(({ id }) => named.has(id));
  const unknown = [...named].find((group) => !groups.some(({ id }) => id === group));
  if (unknown !== undefined) return json(400, { message: `the cluster has no group ${unknown}` });
  for (const { id: group, leader, ready } of groups) {
    const response = await callReplica(deps, discard, { group, node: leader });
    if (response === undefined) {
      return json(503, { message: `group ${group} has no reachable leader: retry later` });
    }
    if (response.status !== 200) return response;
    // A follower may become the next leader. If it misses the discard, it then lists the messages again.
    const followers = ready.filter((node) => node !== leader);
    await Promise.all(followers.map((node) => callReplica(deps, discard, { group, node })));
  }
  return undefined;
}

async function callReplica(
  deps: LostHandlerDeps,
  request: PlainRequest,
  { group, node }: { readonly group: number; readonly node: number | undefined },
): Promise<PlainResponse | undefined> {
  if (node === undefined) return undefined;
  const narrowed = { ...request, query: `group=${group}` };
  return node === deps.self ? handle(deps, narrowed) : deps.forward(nodeId(node), narrowed);
}

/** Returns the response if the discard could not be persisted. */
async function discardHere(
  replica: Pick<Replica, "discardLost">,
  refs: readonly Ref[],
): Promise<PlainResponse | undefined> {
  if (refs.length === 0) return undefined;
  const bodies = refs.map(({ entry, offset }) => ({ entry: logIndex(entry), offset }));
  if (await new Promise<boolean>((resolve) => replica.discardLost(bodies, resolve)))
    return undefined;
  const message =
    "the list of discarded messages could not be written to disk, so the discard lasts only until this node restarts: check the node's disk and repeat the request";
  return json(507, { message });
}

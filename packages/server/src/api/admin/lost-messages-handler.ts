/**
 * HTTP endpoint `/lostz` for messages whose bodies no node has any more. GET lists the lost messages that this node
 * knows of, and POST discards some of them. `kqueuey cluster lost` calls it on every node. Request bodies must be JSON,
 * which a browser does not send cross-origin without a preflight request.
 */
import { logIndex } from "@kqueuey/base";
import type { Replica } from "@kqueuey/replica";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { isJson, isJsonRecord, json, parseJson } from "../../http/json.ts";

/** The maximum number of messages that one response lists or one request discards. */
const MESSAGES_MAX = 1_000;
/**
 * A message's offset within its Raft log entry is stored as a 32-bit integer. A larger offset would be truncated and
 * refer to another message after a restart.
 */
const OFFSET_MAX = 0xffff_ffff;

type LostRefs = Parameters<Replica["discardLost"]>[0];

/** Returns this node's replica, or undefined while the replica is still opening. */
export type LostMessageSource = () =>
  | Pick<Replica, "isLeader" | "lost" | "discardLost">
  | undefined;

/** Creates the handler for `/lostz`. */
export function createLostHandler(getReplica: LostMessageSource): PlainHandler {
  return {
    async handle(request) {
      const replica = getReplica();
      if (replica === undefined)
        return json(503, { message: "this node is starting: retry later" });
      if (request.method === "GET") return list(replica);
      if (request.method === "POST") return discard(replica, request);
      const rejection = json(405, {
        message: `/lostz supports GET and POST, not ${request.method}`,
      });
      return { ...rejection, headers: { ...rejection.headers, allow: "GET, POST" } };
    },
  };
}

function list({ isLeader, lost }: Pick<Replica, "isLeader" | "lost">): PlainResponse {
  return json(200, { isLeader, count: lost.count, messages: lost.list(MESSAGES_MAX) });
}

async function discard(
  replica: Pick<Replica, "discardLost">,
  request: PlainRequest,
): Promise<PlainResponse> {
  if (!isJson(request)) {
    return json(415, { message: "/lostz requires Content-Type application/json" });
  }
  const refs = readRefs(request.body);
  if (refs === undefined) {
    const form = '{"messages":[{"entry":1,"offset":0}]}';
    return json(400, { message: `expected ${form} with 1 to ${MESSAGES_MAX} messages` });
  }
  const isPersisted = await new Promise<boolean>((resolve) => replica.discardLost(refs, resolve));
  // `givenUp` is the deprecated name of `discarded`.
  if (isPersisted) return json(200, { discarded: refs.length, givenUp: refs.length });
  const message =
    "the list of discarded messages could not be written to disk, so the discard lasts only until this node restarts: check the node's disk and repeat the request";
  return json(507, { message });
}

function readRefs(body: Uint8Array): LostRefs | undefined {
  const parsed = parseJson(body);
  const messages = isJsonRecord(parsed) ? parsed["messages"] : undefined;
  if (!Array.isArray(messages) || messages.length < 1 || messages.length > MESSAGES_MAX) {
    return undefined;
  }
  const refs: { entry: ReturnType<typeof logIndex>; offset: number }[] = [];
  for (const each of messages) {
    const entry = isJsonRecord(each) ? each["entry"] : undefined;
    const offset = isJsonRecord(each) ? each["offset"] : undefined;
    if (!isCount(entry) || !isCount(offset) || offset > OFFSET_MAX) return undefined;
    refs.push({ entry: logIndex(entry), offset });
  }
  return refs;
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

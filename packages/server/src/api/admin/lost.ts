/**
 * Messages whose bodies no node has any more, over plain HTTP (`/lostz`): GET names those that this node knows of, POST
 * gives some of them up. `kqueuey cluster lost` asks every node. Only bodies are accepted that a browser does not send to
 * strangers without asking first.
 */
import { logIndex } from "@kqueuey/base";
import type { Replica } from "@kqueuey/replica";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { isJson, json, parseJson } from "../../http/json.ts";

/** Messages named in one answer, and given up by one request. */
const AT_ONCE_MAX = 1_000;
/** As the disk keeps it: a larger one would be another message's after a restart. */
const OFFSET_MAX = 0xffff_ffff;

type LostRefs = Parameters<Replica["giveUpLost"]>[0];

/** This node's copy of the queues; undefined while it is being opened. */
export type LostPort = () => Pick<Replica, "isLeader" | "lost" | "giveUpLost"> | undefined;

export function createLostHandler(port: LostPort): PlainHandler {
  return {
    async handle(request) {
      const replica = port();
      if (replica === undefined) return json(503, { message: "this node is starting: try again" });
      if (request.method === "GET") return list(replica);
      if (request.method === "POST") return giveUp(replica, request);
      const refused = json(405, { message: `/lostz answers GET and POST, not ${request.method}` });
      return { ...refused, headers: { ...refused.headers, allow: "GET, POST" } };
    },
  };
}

function list({ isLeader, lost }: Pick<Replica, "isLeader" | "lost">): PlainResponse {
  return json(200, { isLeader, count: lost.count, messages: lost.list(AT_ONCE_MAX) });
}

async function giveUp(
  replica: Pick<Replica, "giveUpLost">,
  request: PlainRequest,
): Promise<PlainResponse> {
  if (!isJson(request)) {
    return json(415, { message: "/lostz takes application/json" });
  }
  const refs = readRefs(request.body);
  if (refs === undefined) {
    const form = '{"messages":[{"entry":1,"offset":0}]}';
    return json(400, { message: `expected ${form} with 1 to ${AT_ONCE_MAX} messages` });
  }
  const isKept = await new Promise<boolean>((resolve) => replica.giveUpLost(refs, resolve));
  if (isKept) return json(200, { givenUp: refs.length });
  const message = "given up until this node starts again: its disk did not take the list";
  return json(507, { message });
}

function readRefs(body: Uint8Array): LostRefs | undefined {
  const parsed = parseJson(body);
  const messages = isRecord(parsed) ? parsed["messages"] : undefined;
  if (!Array.isArray(messages) || messages.length < 1 || messages.length > AT_ONCE_MAX) {
    return undefined;
  }
  const refs: { entry: ReturnType<typeof logIndex>; offset: number }[] = [];
  for (const each of messages) {
    const entry = isRecord(each) ? each["entry"] : undefined;
    const offset = isRecord(each) ? each["offset"] : undefined;
    if (!isCount(entry) || !isCount(offset) || offset > OFFSET_MAX) return undefined;
    refs.push({ entry: logIndex(entry), offset });
  }
  return refs;
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

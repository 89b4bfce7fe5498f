/**
 * HTTP endpoints for cluster membership, used by `kqueuey cluster`. `/members` lists the nodes (GET) and changes them
 * (POST). `/join` admits a new node that presents a join token. Only the leader serves these requests; other nodes
 * respond with the leader's URL.
 */
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import * as z from "zod";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import type { Members } from "../../members/members.ts";

const MINUTE_MS = 60_000;
const INVITATION_MS = 60 * MINUTE_MS;
const INVITATION_MS_MAX = 7 * 24 * 60 * MINUTE_MS;
const node = z.number().int().min(1).max(65_535);

const orders = z.discriminatedUnion("action", [
  z.object({
    action: z.literal("invite"),
    replaces: node.optional(),
    lastsMs: z.number().int().min(MINUTE_MS).max(INVITATION_MS_MAX).default(INVITATION_MS),
  }),
  z.object({ action: z.literal("remove"), node, dryRun: z.boolean().default(false) }),
  z.object({ action: z.literal("upgrade") }),
  z.object({ action: z.literal("transfer"), node }),
  z.object({ action: z.literal("drain"), node, undo: z.boolean().default(false) }),
]);

const newcomers = z.object({
  token: z.string().max(1_000),
  directory: z.string().min(1).max(100),
  peerAddress: z.string().min(1).max(300),
});

/** Dependencies of the membership handlers. */
export interface MembersHandlerParts {
  readonly members: Members;
  /** The leader's client URL, or undefined while there is no leader. */
  leaderUrl(): string | undefined;
}

/** Creates the handler for `/members`. */
export function createMembersHandler(parts: MembersHandlerParts): PlainHandler {
  return handlerOf(parts, async (request) => {
    const { members } = parts;
    if (request.method === "GET") {
      return { nodes: members.list(), risk: members.risk(), ...members.level() };
    }
    const order = read(orders, request, "the order");
    switch (order.action) {
      case "invite":
        return members.invite(order);
      case "remove":
        return order.dryRun ? members.planRemoval(order.node) : members.remove(order.node);
      case "upgrade":
        return members.upgrade();
      case "transfer":
        await members.transfer(order.node);
        return {};
      case "drain":
        await members.drain(order.node, !order.undo);
        return {};
    }
  });
}

/** Creates the handler for `/join`. */
export function createJoinHandler(parts: MembersHandlerParts): PlainHandler {
  return handlerOf(parts, (request) =>
    parts.members.join(read(newcomers, request, "the request to join")),
  );
}

function handlerOf(
  { members, leaderUrl }: MembersHandlerParts,
  answer: (request: PlainRequest) => Promise<unknown>,
): PlainHandler {
  return {
    async handle(request) {
      if (request.method !== "GET" && request.method !== "POST") {
        const refused = json(405, {
          code: "UNSUPPORTED",
          message: "GET and POST are answered here",
        });
        return { ...refused, headers: { ...refused.headers, allow: "GET, POST" } };
      }
      try {
        if (!members.isLeader) {
          const leader = leaderUrl();
          if (leader === undefined)
            throw new KQueueyError("UNAVAILABLE", "no node leads: try again");
          return json(421, { code: "UNAVAILABLE", message: `ask the leader, ${leader}`, leader });
        }
        return json(200, await answer(request));
      } catch (error) {
        if (!KQueueyError.is(error)) throw error;
        const { code, message } = error;
        return json(ERRORS[code].http, { code, message });
      }
    },
  };
}

/**
 * Parses and validates a JSON body. Browsers send JSON cross-origin only after a preflight request, so requiring it
 * prevents cross-site request forgery.
 */
function read<T>(schema: z.ZodType<T>, request: PlainRequest, what: string): T {
  if (!/^application\/json\b/i.test(request.header("content-type") ?? "")) {
    throw new KQueueyError("INVALID_ARGUMENT", `${what} must be application/json`);
  }
  const result = schema.safeParse(parse(request.body));
  if (result.success) return result.data;
  throw new KQueueyError("INVALID_ARGUMENT", `${what}: ${z.prettifyError(result.error)}`);
}

function parse(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    return undefined;
  }
}

function json(status: number, value: unknown): PlainResponse {
  const headers = { "content-type": "application/json", "cache-control": "no-store" };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}

/**
 * HTTP endpoints for cluster membership, used by `kqueuey cluster`. `/members` lists the nodes (GET) and changes them
 * (POST), and does the same for the plan of replica moves. `/join` admits a new node that presents a join token. Only
 * the leader serves these requests; other nodes respond with the leader's URL.
 */
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import * as z from "zod";
import { CALLER_PARAMETER } from "../../auth/audit/membership-audit.ts";
import type { PlainHandler, PlainRequest } from "../../http/exchange.ts";
import { isJson, json, parseJson } from "../../http/json.ts";
import { requireMigrated } from "../../members/feature-level.ts";
import type { Members } from "../../members/members.ts";
import { nodeSecuritySchema } from "../../members/node-security.ts";
import { changePlan, type Planner, viewPlan } from "./plan.ts";
import { type RecoveryEngine, recoverGroup } from "./recover-group.ts";

const MINUTE_MS = 60_000;
const INVITATION_MS = 60 * MINUTE_MS;
const INVITATION_MS_MAX = 7 * 24 * 60 * MINUTE_MS;
const node = z.number().int().min(1).max(65_535);

const membershipRequestSchema = z.discriminatedUnion("action", [
  z.object({
    action: z.literal("invite"),
    replaces: node.optional(),
    lastsMs: z.number().int().min(MINUTE_MS).max(INVITATION_MS_MAX).default(INVITATION_MS),
  }),
  z.object({ action: z.literal("remove"), node, dryRun: z.boolean().default(false) }),
  z.object({ action: z.literal("revoke"), node }),
  z.object({ action: z.literal("upgrade") }),
  z.object({ action: z.literal("transfer"), node }),
  z.object({ action: z.literal("drain"), node, undo: z.boolean().default(false) }),
  z.object({
    action: z.literal("plan"),
    stopped: z.boolean().optional(),
    replicas: z.literal([3, 5]).optional(),
  }),
  z.object({
    action: z.literal("recover"),
    group: z.number().int().min(0).max(65_535),
    from: node.optional(),
    empty: z.boolean().default(false),
  }),
]);

const joinRequestSchema = z.object({
  token: z.string().max(1_000),
  directory: z.string().min(1).max(100),
  peerAddress: z.string().min(1).max(300),
  security: nodeSecuritySchema.optional(),
  level: z.number().int().optional(),
});

/** Dependencies of the membership handlers. */
export interface MembersHandlerDeps {
  readonly members: Members;
  readonly planner: Planner & RecoveryEngine & { readonly isMigrated: boolean };
  /** The leader's client URL, or undefined while there is no leader. */
  leaderUrl(): string | undefined;
}

/** Creates the handler for `/members`. */
export function createMembersHandler(deps: MembersHandlerDeps): PlainHandler {
  return handlerOf(deps, async (request) => {
    const { members, planner } = deps;
    if (request.method === "GET") {
      if (new URLSearchParams(request.query).get("view") === "plan") return viewPlan(planner);
      return {
        nodes: members.list(),
        invitations: members.admissions.invitations(),
        risk: members.risk(),
        ...members.level(),
      };
    }
    const command = read(membershipRequestSchema, request, "the membership request");
    switch (command.action) {
      case "invite": {
        const createdBy = new URLSearchParams(request.query).get(CALLER_PARAMETER) ?? undefined;
        return members.admissions.invite({ createdBy, ...command });
      }
      case "revoke":
        await members.admissions.revoke(command.node);
        return {};
      case "remove":
        return command.dryRun
          ? members.removals.plan(command.node)
          : members.removals.remove(command.node);
      case "upgrade":
        return members.upgrade();
      case "plan":
        return changePlan(planner, command);
      case "recover":
        return recoverGroup(planner, command);
      case "transfer":
        await members.transfer(command.node);
        return {};
      case "drain":
        await members.drain(command.node, !command.undo);
        return {};
    }
  });
}

/** Creates the handler for `/join`. */
export function createJoinHandler(deps: MembersHandlerDeps): PlainHandler {
  return handlerOf(deps, (request) =>
    deps.members.admissions.join(read(joinRequestSchema, request, "the join request")),
  );
}

function handlerOf(
  { members, planner, leaderUrl }: MembersHandlerDeps,
  respond: (request: PlainRequest) => Promise<unknown>,
): PlainHandler {
  return {
    async handle(request) {
      if (request.method !== "GET" && request.method !== "POST") {
        const rejection = json(405, {
          code: "UNSUPPORTED",
          message: "only GET and POST are supported",
        });
        return { ...rejection, headers: { ...rejection.headers, allow: "GET, POST" } };
      }
      try {
        if (!members.isLeader) {
          const leader = leaderUrl();
          if (leader === undefined)
            throw new KQueueyError("UNAVAILABLE", "the cluster has no leader: retry later");
          return json(421, {
            code: "UNAVAILABLE",
            message: `this node is not the leader: send the request to ${leader}`,
            leader,
          });
        }
        requireMigrated(planner);
        if (request.method === "POST") await members.catchUp();
        return json(200, await respond(request));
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
function read<T>(schema: z.ZodType<T>, request: PlainRequest, description: string): T {
  if (!isJson(request)) {
    throw new KQueueyError("INVALID_ARGUMENT", `${description} must be application/json`);
  }
  const result = schema.safeParse(parseJson(request.body));
  if (result.success) return result.data;
  throw new KQueueyError("INVALID_ARGUMENT", `${description}: ${z.prettifyError(result.error)}`);
}

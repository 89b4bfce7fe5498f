/**
 * The typed client of `AdminService`, which the CLI, the console and users' programs share. Nothing that this file
 * imports depends on Node, so the console loads it in the browser, as the workspace export `@kqueuey/client/admin`.
 */
import { create, type MessageInitShape, toJsonString } from "@bufbuild/protobuf";
import {
  type AdminMethod,
  type AdminResponse,
  AdminService,
  errorMessage,
  type KeyDescription,
  KeyDescriptionSchema,
  type KeySecretResponse,
  KQueueyError,
  type PlanResponse,
  type PlanStep,
} from "@kqueuey/contract";
import type {
  AccessKeyInfo,
  AccessKeyLimits,
  ClusterAdmin,
  NewAccessKey,
  PlacementPlan,
  PlacementStep,
} from "../api/admin-types.ts";
import type { CallOptions } from "../api/call-options.ts";
import { unservedLevelReason } from "../connections/supported-nodes.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { attemptCall } from "./admin-attempt.ts";
import { AdminRetries, type Effect, type RetryOptions } from "./admin-retries.ts";
import { downloadBackup } from "./backup-download.ts";
import { ClusterHttp, type ClusterHttpOptions, type Contact } from "./cluster-http.ts";
import { withTimeout } from "./deadline.ts";

export type {
  ClusterAdmin,
  ClusterMember,
  PlacementPlan,
  RemovalPlan,
} from "../api/admin-types.ts";

type Methods = typeof AdminService.method;
type Fields<M extends AdminMethod> = MessageInitShape<Methods[M]["input"]>;

const EFFECTS: Readonly<Record<AdminMethod, Effect>> = {
  listMembers: "none",
  // A retry can leave an unused invitation, which expires by itself.
  inviteMember: "repeatable",
  revokeInvitation: "repeatable",
  removeMember: "repeatable",
  drainMember: "repeatable",
  transferLeadership: "repeatable",
  upgradeCluster: "repeatable",
  getPlan: "none",
  changePlan: "repeatable",
  // A retry is refused once the group has a leader again.
  recoverGroup: "repeatable",
  listKeys: "none",
  getKey: "none",
  createKey: "once",
  updateKey: "repeatable",
  rotateKey: "once",
  revokeKey: "repeatable",
  resealKeys: "repeatable",
  secureCluster: "once",
  recordBackup: "repeatable",
  listLostMessages: "none",
  discardLostMessages: "repeatable",
};

/** How long a follower may take to discard lost messages, after the leader has done so. */
const FOLLOWER_TIMEOUT_MS = 10_000;
/** The options besides `signal` and `timeoutMs`. Ignoring a misspelt `dryRun` or `expiresInMs` would be unsafe. */
const OWN_OPTIONS: { readonly [Name in AdminMethod | keyof ClusterAdmin]?: readonly string[] } = {
  inviteMember: ["replaces", "lastsMs"],
  removeMember: ["dryRun"],
  drainMember: ["undo"],
  changePlan: ["stopped", "replicas"],
  recoverGroup: ["from", "empty"],
  listKeys: ["after", "limit"],
  createKey: ["allow", "limits", "expiresInMs"],
  updateKey: ["allow", "limits"],
  rotateKey: ["keepOldMs"],
  secureCluster: ["secret"],
  openBackup: ["rank"],
};
const LIMIT_NAMES = ["callsPerSecond", "bytesPerSecond", "connections", "queues"] as const;

/** Creates an admin client that sends its requests with `options.fetch`. */
export function adminClientOn(options: ClusterHttpOptions & RetryOptions): ClusterAdmin {
  const http = new ClusterHttp(options);
  const caller = new Caller(http, new AdminRetries(http, options));
  return {
    ...memberCalls(caller),
    ...planCalls(caller),
    ...keyCalls(caller),
    ...dataCalls(caller),
  };
}

/** Builds the requests of calls, and runs the calls with retries. */
class Caller {
  readonly http: ClusterHttp;
  readonly retries: AdminRetries;

  constructor(http: ClusterHttp, retries: AdminRetries) {
    this.http = http;
    this.retries = retries;
  }

  call<M extends AdminMethod>(
    name: M,
    fields: Fields<M>,
    options: CallOptions = {},
    effect: Effect = EFFECTS[name],
  ): Promise<AdminResponse<M>> {
    checkOptionNames(name, options);
    return this.retries.run(effect, options, this.prepare(name, fields));
  }

  /**
   * Like `call`. This client also reaches clusters that still need an upgrade, and their nodes may ignore an expiry or
   * new limits, so a call that `restricts` a key in that way is refused there.
   */
  changeKey<M extends "createKey" | "updateKey">(
    name: M,
    fields: Fields<M>,
    options: CallOptions = {},
    restricts = false,
  ): Promise<AdminResponse<M>> {
    checkOptionNames(name, options);
    const attempt = this.prepare(name, fields);
    if (restricts) this.retries.refresh();
    return this.retries.run(EFFECTS[name], options, (contact, signal) => {
      const reason = restricts ? unservedLevelReason(contact.status.level) : undefined;
      if (reason !== undefined) throw new KQueueyError("UNSUPPORTED", reason);
      return attempt(contact, signal);
    });
  }

  /** Returns a function that makes one attempt. Throws INVALID_ARGUMENT if a field has the wrong type. */
  prepare<M extends AdminMethod>(
    name: M,
    fields: Fields<M>,
  ): (contact: Contact, signal: AbortSignal) => Promise<AdminResponse<M>> {
    const schema: Methods[M]["input"] = AdminService.method[name].input;
    try {
      const request = create(schema, fields);
      toJsonString(schema, request);
      return (contact, signal) => attemptCall(this.http, contact, { name, request, signal });
    } catch (error) {
      throw new KQueueyError("INVALID_ARGUMENT", `${name}: ${errorMessage(error)}`);
    }
  }
}

type MemberCall = Extract<keyof ClusterAdmin, `${string}Member${"" | "s"}`>;
type KeyCall = Extract<keyof ClusterAdmin, `${string}Key${"" | "s"}`> | "secureCluster";
type DataCall = Extract<keyof ClusterAdmin, `${string}${"Backup" | "LostMessages"}`>;

function memberCalls(
  caller: Caller,
): Pick<ClusterAdmin, MemberCall | "revokeInvitation" | "transferLeadership" | "upgradeCluster"> {
  return {
    async listMembers(options) {
      const response = await caller.call("listMembers", {}, options);
      const { nodes, invitations, level, next, missing, risk } = response;
      return {
        nodes: nodes.map(({ $typeName, $unknown, ...node }) => ({
          ...node,
          behind: Number(node.behind),
        })),
        invitations: invitations.map(({ node, replaces, endsMs, createdBy }) => ({
          node,
          replaces,
          endsMs: Number(endsMs),
          createdBy,
        })),
        level,
        next,
        missing,
        risk,
      };
    },
    async inviteMember(options = {}) {
      const { replaces, lastsMs } = options;
      const fields = {
        replaces,
        lastsMs: lastsMs === undefined ? undefined : uint64("lastsMs", lastsMs),
      };
      const { token, nodeId, endsMs, flags } = await caller.call("inviteMember", fields, options);
      return { token, nodeId, endsMs: Number(endsMs), flags };
    },
    async revokeInvitation(node, options) {
      await caller.call("revokeInvitation", { node }, options);
    },
    async removeMember(node, options = {}) {
      const { dryRun = false } = options;
      const effect = dryRun ? "none" : EFFECTS.removeMember;
      const plan = await caller.call("removeMember", { node, dryRun }, options, effect);
      const { does, votersAfter, mayFailAfter, risk } = plan;
      return { does, votersAfter, mayFailAfter, risk };
    },
    async drainMember(node, options = {}) {
      await caller.call("drainMember", { node, undo: options.undo ?? false }, options);
    },
    async transferLeadership(node, options) {
      await caller.call("transferLeadership", { node }, options);
    },
    async upgradeCluster(options) {
      return { level: (await caller.call("upgradeCluster", {}, options)).level };
    },
  };
}

function planCalls(caller: Caller): Pick<ClusterAdmin, "getPlan" | "changePlan" | "recoverGroup"> {
  return {
    async getPlan(options) {
      return planOf(await caller.call("getPlan", {}, options));
    },
    async changePlan(options = {}) {
      const { stopped, replicas } = options;
      return planOf(await caller.call("changePlan", { stopped, replicas }, options));
    },
    async recoverGroup(group, options = {}) {
      const { from, empty = false } = options;
      const response = await caller.call("recoverGroup", { group, empty, from }, options);
      const { recovered, lostNodes, nodes, queues } = response;
      const survivors = response.survivors.map(({ node, term, entry }) => ({
        node,
        term: Number(term),
        entry: Number(entry),
      }));
      const recovery = { group, recovered, survivors, lostNodes, nodes, queues };
      if (response.waitingParents === undefined) return recovery;
      const { count, first } = response.waitingParents;
      const named = first.map(({ queue, messageId }) => ({ queue, messageId }));
      return { ...recovery, waitingParents: { count, first: named } };
    },
  };
}

function keyCalls(caller: Caller): Pick<ClusterAdmin, KeyCall> {
  return {
    async listKeys(options = {}) {
      const { after = "", limit = 0 } = options;
      const { keys, nextAfter, auth } = await caller.call("listKeys", { after, limit }, options);
      return { keys: keys.map((key) => keyInfoOf(key)), nextAfter, auth };
    },
    async getKey(id, options) {
      const { key, auth } = await caller.call("getKey", { id }, options);
      return { ...keyInfoOf(key), auth };
    },
    createKey: (id, options) => createKey(caller, id, { ...options }),
    async updateKey(id, options) {
      const { allow, limits }: Partial<typeof options> = { ...options };
      const fields = {
        id,
        allow: rightsOf(allow),
        ...(limits && { limits: {}, ...limitFields(limits) }),
      };
      const { key, auth } = await caller.changeKey(
        "updateKey",
        fields,
        options,
        limits !== undefined,
      );
      return { ...keyInfoOf(key), auth };
    },
    async rotateKey(id, options = {}) {
      const { keepOldMs } = options;
      const grace = keepOldMs === undefined ? {} : { keepOldMs: uint64("keepOldMs", keepOldMs) };
      return newKeyOf(await caller.call("rotateKey", { id, ...grace }, options));
    },
    async revokeKey(id, options = {}) {
      checkOptionNames("revokeKey", options);
      const revoke = caller.prepare("revokeKey", { id });
      // Any page of the list reports the authentication mode.
      const list = caller.prepare("listKeys", { limit: 1 });
      const show = caller.prepare("getKey", { id });
      return caller.retries.run(EFFECTS.revokeKey, options, async (contact, signal, isRepeated) => {
        // If an attempt whose response was lost revoked the key, another one would fail because the key is unknown.
        const isGone = isRepeated && (await show(contact, signal).then(() => false, isUnknownKey));
        return { auth: (await (isGone ? list : revoke)(contact, signal)).auth };
      });
    },
    async resealKeys(options) {
      const { resealed, auth } = await caller.call("resealKeys", {}, options);
      return { resealed, auth };
    },
    async secureCluster(id, options) {
      const { secret = "" }: Partial<typeof options> = { ...options };
      return newKeyOf(await caller.call("secureCluster", { id, secret }, options));
    },
  };
}

/** The options are partial because JavaScript callers may omit them. */
async function createKey(
  caller: Caller,
  id: string,
  options: Partial<Parameters<ClusterAdmin["createKey"]>[1]>,
): Promise<NewAccessKey> {
  const { allow, limits, expiresInMs } = options;
  const expires = expiresInMs !== undefined;
  const expiry = expires && { expiresInMs: uint64("expiresInMs", expiresInMs) };
  const fields = { id, allow: rightsOf(allow), ...limitFields(limits), ...expiry };
  return newKeyOf(await caller.changeKey("createKey", fields, options, expires));
}

function dataCalls(caller: Caller): Pick<ClusterAdmin, DataCall> {
  return {
    async openBackup(options = {}) {
      checkOptionNames("openBackup", options);
      const { signal = new AbortController().signal, rank = () => 0 } = options;
      // The backup must include everything that the nodes have applied by now.
      caller.retries.refresh();
      const status = await caller.retries.run("none", options, async (contact) => contact.status);
      return downloadBackup(caller.http, status, { signal, rank });
    },
    async recordBackup(place, madeAtMs, options) {
      await caller.call("recordBackup", { place, madeAtMs: uint64("madeAtMs", madeAtMs) }, options);
    },
    async listLostMessages(options) {
      const { count, messages, uncheckedGroups } = await caller.call(
        "listLostMessages",
        {},
        options,
      );
      return {
        count,
        ...(uncheckedGroups.length === 0 ? {} : { uncheckedGroups }),
        messages: messages.map(({ queue, messageId, entry, offset, group }) => ({
          queue,
          messageId,
          entry: Number(entry),
          offset,
          ...(group === 0 ? {} : { group }),
        })),
      };
    },
    async discardLostMessages(lost, options = {}) {
      checkOptionNames("discardLostMessages", options);
      const all = lost.map(({ entry, offset, group = 0 }) => ({
        entry: uint64("entry", entry),
        offset,
        group,
      }));
      const onLeader = caller.prepare("discardLostMessages", { messages: all });
      // The leader passes the messages of data groups on to all their replicas.
      const messages = all.filter(({ group }) => group === 0);
      caller.retries.refresh();
      await caller.retries.run(EFFECTS.discardLostMessages, options, async (contact, signal) => {
        await onLeader(contact, signal);
        if (messages.length === 0) return;
        // A follower may become the next leader. If it misses the discard, it then lists the messages again.
        const { nodes, leader } = contact.status;
        const followers = nodes.filter(({ id, healthy }) => healthy && id !== leader);
        await withTimeout(signal, FOLLOWER_TIMEOUT_MS, (ended) =>
          Promise.allSettled(
            followers.map(({ id: node }) =>
              caller.prepare("discardLostMessages", { messages, node })(contact, ended),
            ),
          ),
        );
      });
    },
  };
}

function checkOptionNames(call: keyof typeof OWN_OPTIONS, options: object): void {
  const names = ["signal", "timeoutMs", ...(OWN_OPTIONS[call] ?? [])];
  rejectUnknownOptions(call, options, Object.fromEntries(names.map((name) => [name, true])));
}

function planOf(response: PlanResponse): PlacementPlan {
  const { hasGroups, replicas, stopped, running, next, down, later, leaders } = response;
  const stepOf = ({ $typeName, $unknown, ...step }: PlanStep): PlacementStep => step;
  return {
    hasGroups,
    replicas,
    stopped,
    running: running.map(stepOf),
    next: next.map(stepOf),
    down: down.map(({ node, deadInMs, description }) => ({ node, deadInMs, description })),
    later: later.map(stepOf),
    leaders: leaders.map(({ node, queues }) => ({ node, queues })),
  };
}

function isUnknownKey(error: unknown): true {
  if (KQueueyError.is(error) && error.code === "INVALID_ARGUMENT") return true;
  throw error;
}

function uint64(name: string, value: number): bigint {
  if (Number.isSafeInteger(value) && value >= 0) return BigInt(value);
  const text = `${name} is ${String(value)}; it must be an integer of at least 0`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function limitFields(limits: AccessKeyLimits | undefined): { limits?: Record<string, bigint> } {
  const fields: Record<string, bigint> = {};
  for (const [name, value] of Object.entries(limits ?? {})) {
    if (!LIMIT_NAMES.some((known) => known === name)) {
      const text = `${name} is not a limit; the limits are ${LIMIT_NAMES.join(", ")}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    if (value !== undefined) fields[name] = uint64(name, value);
  }
  return Object.keys(fields).length === 0 ? {} : { limits: fields };
}

function keyInfoOf(key: KeyDescription = create(KeyDescriptionSchema)): AccessKeyInfo {
  const { id, allow, limits, createdAt, createdBy, rotatedAt, oldSecretUntil, expiresAt } = key;
  const given = LIMIT_NAMES.filter((name) => limits?.[name] !== undefined);
  const numbers = limits && Object.fromEntries(given.map((name) => [name, Number(limits[name])]));
  return { id, allow, limits: numbers, createdAt, createdBy, rotatedAt, oldSecretUntil, expiresAt };
}

function newKeyOf({ key, secret, sealed, auth }: KeySecretResponse): NewAccessKey {
  return { ...keyInfoOf(key), secret, sealed, auth };
}

function rightsOf(allow: readonly string[] | undefined): string[] {
  if (Array.isArray(allow)) return allow;
  throw new KQueueyError("INVALID_ARGUMENT", 'allow must be an array, such as ["send"]');
}

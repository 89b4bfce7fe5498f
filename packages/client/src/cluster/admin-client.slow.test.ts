/** Tests the admin client's retries, and the addresses that it trusts. */
import { CLUSTER_HEADER, KQueueyError } from "@kqueuey/contract";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ClusterAdmin } from "../api/admin-types.ts";
import { adminClientOn } from "./admin-client.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Stubs {
  /** Responds to a request such as "proxy RemoveMember" or "leader /backup". */
  respond(request: string): Response;
  readonly endpoint?: string;
  /** The identity that the leader's advertised address reports. */
  readonly identity?: string;
  /** Whether the endpoint is down, given the number of requests so far. */
  isDown?(requests: number): boolean;
}

/** Runs a call against stub nodes. Returns its result or error, and the requests that carried the access key. */
async function run(call: (admin: ClusterAdmin) => Promise<unknown>, stubs: Stubs) {
  const { endpoint = "http://proxy", identity } = stubs;
  const nodes = [{ id: 1, clientUrl: "http://leader", healthy: true }];
  const requests: string[] = [];
  const admin = adminClientOn({
    endpoints: [endpoint],
    authorization: "Basic key",
    discover: true,
    timeoutMs: 10_000,
    async fetch({ hostname, pathname }, { headers }) {
      if (hostname === "proxy" && stubs.isDown?.(requests.length) === true)
        throw new KQueueyError("UNAVAILABLE", "connection refused");
      if (headers["authorization"] === undefined)
        return new Response("", { headers: identity ? { [CLUSTER_HEADER]: identity } : {} });
      if (pathname.endsWith("/Status"))
        return Response.json({ leader: 1, nodes, identity: "prod", level: 8 });
      expect(headers[CLUSTER_HEADER]).toBe("prod");
      const request = `${hostname} ${pathname.replace("/kqueuey.v1.AdminService/", "")}`;
      requests.push(request);
      return stubs.respond(request);
    },
  });
  const outcome = call(admin).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(60_000);
  return { outcome: await outcome, requests };
}

const failure = (code: string, status = 503): Response =>
  Response.json({ code, message: code }, { status });

function inTurn(...responses: Response[]): Stubs {
  return { respond: () => responses.shift() ?? Response.json({}) };
}

type Row = [string, (admin: ClusterAdmin) => Promise<unknown>];
const REPEATABLE: Row[] = [
  ["listMembers", (admin) => admin.listMembers()],
  ["inviteMember", (admin) => admin.inviteMember()],
  ["revokeInvitation", (admin) => admin.revokeInvitation(4)],
  ["removeMember", (admin) => admin.removeMember(1)],
  ["drainMember", (admin) => admin.drainMember(1)],
  ["transferLeadership", (admin) => admin.transferLeadership(2)],
  ["upgradeCluster", (admin) => admin.upgradeCluster()],
  ["listKeys", (admin) => admin.listKeys()],
  ["getKey", (admin) => admin.getKey("shop")],
  ["updateKey", (admin) => admin.updateKey("shop", { allow: ["send"] })],
  ["revokeKey", (admin) => admin.revokeKey("shop")],
  ["resealKeys", (admin) => admin.resealKeys()],
  ["recordBackup", (admin) => admin.recordBackup("s3://backups", 1)],
  ["listLostMessages", (admin) => admin.listLostMessages()],
  ["discardLostMessages", (admin) => admin.discardLostMessages([])],
];
const CREATING_SECRETS: Row[] = [
  ["createKey", (admin) => admin.createKey("shop", { allow: ["all"] })],
  ["rotateKey", (admin) => admin.rotateKey("shop")],
  ["secureCluster", (admin) => admin.secureCluster("admin", { secret: "s" })],
];

test.each(REPEATABLE)("%s outlasts an election and a lost response", async (_, call) => {
  const stubs = inTurn(failure("OUTCOME_UNKNOWN"), failure("UNAVAILABLE"), failure("", 502));
  const { outcome, requests } = await run(call, stubs);
  expect(outcome).not.toBeInstanceOf(Error);
  expect(requests.length).toBeGreaterThanOrEqual(4);
});

test.each(CREATING_SECRETS)(
  "%s is retried after a rejection, but not after a lost response",
  async (_, call) => {
    const { outcome, requests } = await run(call, inTurn(failure("UNAVAILABLE"), failure("", 504)));
    expect(outcome).toMatchObject({ code: "OUTCOME_UNKNOWN", details: { mayHaveHappened: true } });
    expect(requests).toHaveLength(2);
  },
);

test("at its timeout, a change reports whether any attempt may have taken effect", async () => {
  const remove = (admin: ClusterAdmin) => admin.removeMember(1);
  const rejected = await run(remove, { respond: () => failure("UNAVAILABLE") });
  expect(rejected.outcome).toMatchObject({ code: "UNAVAILABLE" });
  const lost = [failure("OUTCOME_UNKNOWN")];
  const unknown = await run(remove, { respond: () => lost.pop() ?? failure("UNAVAILABLE") });
  expect(unknown.outcome).toMatchObject({ code: "OUTCOME_UNKNOWN" });
});

test("revokeKey succeeds if the attempt whose response was lost revoked the key", async () => {
  const stubs = inTurn(
    failure("OUTCOME_UNKNOWN"),
    failure("INVALID_ARGUMENT", 400),
    Response.json({ auth: "all" }),
  );
  expect(await run((admin) => admin.revokeKey("shop"), stubs)).toEqual({
    outcome: { auth: "all" },
    requests: ["proxy RevokeKey", "proxy GetKey", "proxy ListKeys"],
  });
});

test("a removal that stops the only endpoint is completed on another member", async () => {
  const stubs = { ...inTurn(failure("OUTCOME_UNKNOWN")), identity: "prod", isDown: Boolean };
  const { requests } = await run((admin) => admin.removeMember(2), stubs);
  expect(requests).toEqual(["proxy RemoveMember", "leader RemoveMember"]);
});

test.each([
  ["does not use https", { endpoint: "https://proxy", identity: "prod" }],
  ["leads to another cluster", { identity: "staging" }],
  ["reports no identity", {}],
])("the access key is not sent to an advertised address that %s", async (_, changes) => {
  const stubs = { ...inTurn(failure("OUTCOME_UNKNOWN")), isDown: Boolean, ...changes };
  const upgrade = await run((admin) => admin.upgradeCluster(), stubs);
  expect(upgrade).toMatchObject({
    outcome: { code: "OUTCOME_UNKNOWN" },
    requests: ["proxy UpgradeCluster"],
  });
  const backup = await run((admin) => admin.openBackup(), { ...inTurn(), ...changes });
  expect(backup.requests).toEqual(["proxy /backup"]);
});

test.each<Row>([
  ["a fractional duration", (admin) => admin.rotateKey("shop", { keepOldMs: 0.5 })],
  ["a negative limit", (admin) => admin.createKey("shop", { allow: [], limits: { queues: -1 } })],
  ["a timeout of 0", (admin) => admin.listKeys({ timeoutMs: 0 })],
])("%s is rejected without a request", async (_, call) => {
  expect(await run(call, inTurn())).toMatchObject({
    outcome: { code: "INVALID_ARGUMENT" },
    requests: [],
  });
});

test.each<Row>([
  ["an expiry", (admin) => admin.createKey("shop", { allow: ["send"], expiresInMs: 1_000 })],
  ["new limits", (admin) => admin.updateKey("shop", { allow: ["send"], limits: { queues: 1 } })],
])("a cluster whose nodes might ignore %s of a key is not sent the call", async (_, call) => {
  expect(await run(call, inTurn())).toMatchObject({
    outcome: { code: "UNSUPPORTED" },
    requests: [],
  });
});

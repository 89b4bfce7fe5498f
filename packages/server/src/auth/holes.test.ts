/**
 * Mutation test of access control: removes one guard at a time from the server and expects a specific check to fail.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { bundleHoles, type Hole, type HoledChecks } from "../testing/holed-checks.ts";

/** A mutant, with the check in `access-checks.ts` that must detect it. */
interface Planted extends Hole {
  readonly name: string;
  readonly missedBy: string;
}

const CALL = "a call by each door is told the right thing";

const HOLES: readonly Planted[] = [
  {
    name: "every key may do everything",
    file: "access/access.ts",
    guard: "isMet(rights, need, queue)",
    without: "true",
    missedBy: CALL,
  },
  {
    name: "any secret does",
    file: "access/held-key.ts",
    guard: "timingSafeEqual(shown, digest)",
    without: "true",
    missedBy: CALL,
  },
  {
    name: "any signature does",
    file: "api/sqs/authenticator.ts",
    guard: "!isEqual(expected, signature.signature)",
    without: "false",
    missedBy: CALL,
  },
  {
    name: "paths take any key",
    file: "access/access.ts",
    guard: "refusalTo(who, this.#rightsOf(who), { need })",
    without: "undefined",
    missedBy: CALL,
  },
  {
    name: "a signature is good for ever",
    file: "api/sqs/authenticator.ts",
    guard: "nowMs > endMs",
    without: "false",
    missedBy: "a signature is good for a quarter of an hour",
  },
  {
    name: "a signature is good before its time",
    file: "api/sqs/authenticator.ts",
    guard: "madeMs > nowMs + SKEW_MS",
    without: "false",
    missedBy: "a signature is good for a quarter of an hour",
  },
  {
    name: "a key that was looked at is never looked at again",
    file: "access/cluster-keys.ts",
    guard: "known?.at === at",
    without: "known !== undefined",
    missedBy: "a key that is taken away is good for nothing, also on a stream that it opened",
  },
  {
    name: "a stream lives on when the secret that opened it ends",
    file: "access/access.ts",
    guard: "!isGood",
    without: "false",
    missedBy: "a secret that ends is good for nothing, also on a stream that it opened",
  },
  {
    name: "an old secret works for ever",
    file: "access/held-key.ts",
    guard: "untilMs !== undefined && untilMs <= nowMs",
    without: "false",
    missedBy: "an old secret works until its time is over",
  },
  {
    name: "lists name all queues",
    file: "access/access.ts",
    guard: "rights.seesAll",
    without: "true",
    missedBy: "names of queues that a key may not see are left out",
  },
  {
    name: "dead letters may be sent anywhere",
    file: "access/guarded-broker.ts",
    guard: "refusalToFeed(judge, context, other)",
    without: "undefined",
    missedBy: "dead letters go where the key may send",
  },
  {
    name: "a policy denies nothing",
    file: "access/access.ts",
    guard: "policy?.denies(context, actions) === true",
    without: "false",
    missedBy: "a policy's Deny beats a key's rights",
  },
  {
    name: "calls are not counted",
    file: "access/throttle.ts",
    guard: "retryAfterMs === 0",
    without: "true",
    missedBy: "a key is held to its calls, and looks are free",
  },
  {
    name: "connections are not counted",
    file: "access/key-connections.ts",
    guard: "open >= most",
    without: "false",
    missedBy: "a key is held to its connections",
  },
  {
    name: "queues are not counted",
    file: "access/queue-room.ts",
    guard: "count < most",
    without: "true",
    missedBy: "a key is held to its queues",
  },
  {
    name: "any token invites",
    file: "members/invitations.ts",
    guard: "!isSame(invitation.digest, secret)",
    without: "false",
    missedBy: "who joins the cluster shows a token of it",
  },
];

/** Generous, because it must catch only a hang and not a slow machine. */
const BUNDLE_TIMEOUT_MS = 120_000;

let holed: HoledChecks;
let doors: Awaited<ReturnType<HoledChecks["Doors"]["open"]>>;

beforeAll(async () => {
  holed = await bundleHoles(HOLES);
  doors = await holed.Doors.open();
}, BUNDLE_TIMEOUT_MS);
afterAll(async () => {
  await doors[Symbol.asyncDispose]();
  await holed[Symbol.asyncDispose]();
});

test.each(HOLES.map((hole) => [hole.name, hole] as const))("%s", async (_name, hole) => {
  const check = async (): Promise<void> => holed.CHECKS[hole.missedBy]?.(doors);
  holed.open(undefined);
  await check();
  holed.open(hole);
  await expect(check()).rejects.toMatchObject({ code: "ERR_ASSERTION" });
});

/**
 * Mutation test of access control: removes one guard at a time from the server and expects a specific check to fail.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { bundleMutants, type Mutant, type MutatedChecks } from "./auth-mutants.ts";

/** A mutant, with the check in `access-checks.ts` that must detect it. */
interface NamedMutant extends Mutant {
  readonly name: string;
  readonly detectedBy: string;
}

const CREDENTIALS_CHECK = "every API accepts and rejects each kind of credential correctly";

const MUTANTS: readonly NamedMutant[] = [
  {
    name: "rights are not checked",
    file: "auth/access-control.ts",
    guard: "hasPermission(rights, requirement)",
    replacement: "true",
    detectedBy: CREDENTIALS_CHECK,
  },
  {
    name: "any secret is accepted",
    file: "auth/keys/loaded-key.ts",
    guard: "timingSafeEqual(presented, digest)",
    replacement: "true",
    detectedBy: CREDENTIALS_CHECK,
  },
  {
    name: "any signature is accepted",
    file: "auth/sigv4/authenticator.ts",
    guard: "!isEqual(expected, signature.signature)",
    replacement: "false",
    detectedBy: CREDENTIALS_CHECK,
  },
  {
    name: "HTTP paths do not check rights",
    file: "auth/access-control.ts",
    guard: "checkPermission(principal, this.#rightsOf(principal), { required })",
    replacement: "undefined",
    detectedBy: CREDENTIALS_CHECK,
  },
  {
    name: "signatures never expire",
    file: "auth/sigv4/authenticator.ts",
    guard: "nowMs > endMs",
    replacement: "false",
    detectedBy: "a signature is valid for fifteen minutes either way",
  },
  {
    name: "signatures from the future are accepted",
    file: "auth/sigv4/authenticator.ts",
    guard: "signedAtMs > nowMs + SKEW_MS",
    replacement: "false",
    detectedBy: "a signature is valid for fifteen minutes either way",
  },
  {
    name: "cached keys are never invalidated",
    file: "auth/keys/cluster-keys.ts",
    guard: "cached?.at === at",
    replacement: "cached !== undefined",
    detectedBy: "a revoked key is rejected, even on a stream that it opened",
  },
  {
    name: "a stream outlives the secret that opened it",
    file: "auth/access-control.ts",
    guard: "!isValid",
    replacement: "false",
    detectedBy: "an expired secret is rejected, even on a stream that it opened",
  },
  {
    name: "old secrets never expire",
    file: "auth/keys/loaded-key.ts",
    guard: "untilMs !== undefined && untilMs <= nowMs",
    replacement: "false",
    detectedBy: "an old secret is rejected after its grace period",
  },
  {
    name: "keys never expire",
    file: "auth/keys/cluster-keys.ts",
    guard: "loadSecret(secret, expiresAtMs)",
    replacement: "loadSecret(secret)",
    detectedBy: "an expired key is rejected by every API, and on its open streams and watches",
  },
  {
    name: "queue lists are not filtered",
    file: "auth/access-control.ts",
    guard: "rights.sees(queue) || policy?.allows(context, GRANTABLE) === true",
    replacement: "true",
    detectedBy: "ListQueues omits the queues that a key may not see",
  },
  {
    name: "dead-letter targets are not authorized",
    file: "auth/call-guard.ts",
    guard: "authorizeTarget(authorizer, context, other)",
    replacement: "undefined",
    detectedBy: "a key may set only a dead-letter queue that it may send to",
  },
  {
    name: "follow-up messages are not authorized",
    file: "auth/call-guard.ts",
    guard: 'authorizer.authorize(context, "send", other)',
    replacement: "undefined",
    detectedBy: "a follow-up message needs the right to send to its queue",
  },
  {
    name: "the queue of a child's parent is not authorized",
    file: "auth/guarded-broker.ts",
    guard: "parentQueuesOf(messages)",
    replacement: "[]",
    detectedBy:
      "a child needs the right to send to the queue of its parent, whether or not that parent exists",
  },
  {
    name: "the right to send covers the messages of other keys",
    file: "auth/own-messages.ts",
    guard: "sender === current.principal",
    replacement: "true",
    detectedBy: "a key that may only send awaits and cancels its own messages, and no others",
  },
  {
    name: "the right to cancel in a queue also covers its dead letters",
    file: "auth/guarded-jobs.ts",
    guard: 'authorizeAgain(authorizer, context, "cancelMessage", holder)',
    replacement: "undefined",
    detectedBy: "cancelling a dead letter needs the right on the queue that holds it",
  },
  {
    name: "the right to manage a queue suffices to retry its dead letters",
    file: "auth/guarded-jobs.ts",
    guard: 'authorizer.authorize(context, "retryMessage", holder)',
    replacement: "undefined",
    detectedBy: "retrying a dead letter needs the permissions of a redrive",
  },
  {
    name: "the messages of schedules are shown to every key",
    file: "auth/guarded-jobs.ts",
    guard: 'authorizer.authorize(context, "peekMessages", queue) === undefined',
    replacement: "true",
    detectedBy: "only a key that may receive sees the message of a schedule",
  },
  {
    name: "a subscription can be changed without the right to subscribe",
    file: "auth/call-guard.ts",
    guard: "effects.checksLesserRights === true",
    replacement: 'effects.checksLesserRights === true || name === "changeSubscription"',
    detectedBy: "every change of a subscription needs the right to subscribe",
  },
  {
    name: "the creator of a subscription needs no right on its queue",
    file: "auth/subscriber-rights.ts",
    guard: "before.isQueueTrusted",
    replacement: "false",
    detectedBy:
      "a key without rights on a queue cannot change what a trusted subscription delivers",
  },
  {
    name: "a change of a subscription ignores its dead-letter queue",
    file: "auth/subscriber-rights.ts",
    guard: "after?.isDeadLetterTrusted === true",
    replacement: "false",
    detectedBy:
      "a key without rights on a subscription's dead-letter queue must remove it to make a change",
  },
  {
    name: "the first key to subscribe a queue decides its filter",
    file: "broker/topics/subscription-admin.ts",
    guard: "createdBy !== principal",
    replacement: "false",
    detectedBy:
      "a queue's subscriber inherits nothing from an earlier key without rights on the queue",
  },
  {
    name: "Deny statements are ignored",
    file: "auth/access-control.ts",
    guard: "policy?.denies(context, actions) === true",
    replacement: "false",
    detectedBy: "a policy's Deny overrides a key's rights",
  },
  {
    name: "the rate limit is not enforced",
    file: "auth/limits/rate-limiter.ts",
    guard: "retryAfterMs > 0",
    replacement: "false",
    detectedBy: "a key's call rate is limited, except for read-only calls",
  },
  {
    name: "sends can use up the calls that finish jobs",
    file: "auth/limits/rate-limiter.ts",
    guard: 'callClass === "ordinary"',
    replacement: "true",
    detectedBy:
      "a key whose sends are throttled can renew and end leases, which refill its allowance",
  },
  {
    name: "the connection limit is not enforced",
    file: "auth/limits/connection-limiter.ts",
    guard: "open >= max",
    replacement: "false",
    detectedBy: "a key's connections are limited",
  },
  {
    name: "the queue quota is not enforced",
    file: "auth/limits/queue-quota.ts",
    guard: "count + partitions <= max",
    replacement: "true",
    detectedBy: "a key's queues are limited",
  },
  {
    name: "any join token is accepted",
    file: "members/invitations.ts",
    guard: "!matchesDigest(invitation.digest, secret)",
    replacement: "false",
    detectedBy: "joining the cluster requires a valid token",
  },
];

/** Generous, because it must catch only a hang and not a slow machine. */
const BUNDLE_TIMEOUT_MS = 120_000;

let mutated: MutatedChecks;
let fixture: Awaited<ReturnType<MutatedChecks["AccessFixture"]["open"]>>;

beforeAll(async () => {
  mutated = await bundleMutants(MUTANTS);
  fixture = await mutated.AccessFixture.open();
}, BUNDLE_TIMEOUT_MS);
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
  await mutated[Symbol.asyncDispose]();
});

test.each(MUTANTS.map((mutant) => [mutant.name, mutant] as const))(
  "the access checks detect the mutant in which %s",
  async (_name, mutant) => {
    const check = async (): Promise<void> => mutated.CHECKS[mutant.detectedBy]?.(fixture);
    mutated.activate(undefined);
    await check();
    mutated.activate(mutant);
    await expect(check()).rejects.toMatchObject({ code: "ERR_ASSERTION" });
  },
);

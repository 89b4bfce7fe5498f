/** Tests creating, redeeming and expiring invitations. */
import { expect, test } from "vitest";
import { type ClusterSettings, memorySettings } from "../broker/settings/cluster-settings.ts";
import { Invitations } from "./invitations.ts";
import { decodeToken, encodeToken } from "./join-token.ts";

const HOUR_MS = 3_600_000;

function make(): {
  readonly invitations: Invitations;
  readonly clock: { ms: number };
  readonly settings: ClusterSettings;
} {
  const clock = { ms: 1_000 };
  const settings = memorySettings();
  const deps = { clusterId: "prod", settings, wallMs: () => clock.ms };
  return { invitations: new Invitations(deps), clock, settings };
}

test("an invitation can be redeemed by one data directory, which may retry", async () => {
  const { invitations } = make();
  const token = await invitations.create({ node: 4, replaces: 2, endsMs: HOUR_MS });
  expect(await invitations.redeem(` ${token}\r\n`, "a")).toMatchObject({ node: 4, replaces: 2 });
  expect(await invitations.redeem(token, "a")).toMatchObject({ node: 4 });
  await expect(invitations.redeem(token, "b")).rejects.toThrow("was already used");
  expect(invitations.reservedIds).toEqual([4]);
});

test("concurrent retries from one directory get the same node id, and another directory is denied", async () => {
  const { invitations, settings } = make();
  const token = await invitations.create({ node: 4, endsMs: HOUR_MS });
  const { put } = settings;
  // Delay writes, so that all three attempts read the invitation before the first one updates it.
  settings.put = async (...change) => {
    await Promise.resolve();
    return put(...change);
  };
  const [first, again, other] = await Promise.allSettled(
    ["a", "a", "b"].map((directory) => invitations.redeem(token, directory)),
  );
  expect([first, again]).toMatchObject([{ value: { node: 4 } }, { value: { node: 4 } }]);
  expect(other).toMatchObject({ reason: { code: "ACCESS_DENIED" } });
});

test("an expired, foreign, forged or malformed token is rejected", async () => {
  const { invitations, clock } = make();
  const token = await invitations.create({ node: 4, endsMs: HOUR_MS });
  const { id, secret } = decodeToken(token);
  const forged = encodeToken({ clusterId: "prod", id, secret: `${secret}x` });
  await expect(invitations.redeem(forged, "a")).rejects.toThrow("is unknown to this cluster");
  const elsewhere = encodeToken({ clusterId: "test", id, secret });
  await expect(invitations.redeem(elsewhere, "a")).rejects.toThrow('is for the cluster "test"');
  for (const text of ["", "kqj_", token.slice(0, -9), "secret"]) {
    await expect(invitations.redeem(text, "a")).rejects.toThrow(
      "the join token is incomplete or invalid",
    );
  }
  clock.ms = HOUR_MS + 1;
  await expect(invitations.redeem(token, "a")).rejects.toThrow("has expired");
});

test("long-expired invitations are deleted when a new one is created", async () => {
  const { invitations, clock } = make();
  await invitations.create({ node: 4, endsMs: HOUR_MS });
  clock.ms = 8 * 24 * HOUR_MS;
  await invitations.create({ node: 5, endsMs: clock.ms + HOUR_MS });
  expect(invitations.reservedIds).toEqual([5]);
});

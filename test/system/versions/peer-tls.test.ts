/** Follows "Close the peer port" in security.md, and its rollback, with a secured cluster of release 2.0.0 under load. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { run } from "../harness/commands.ts";
import { expectMissingPeerAuth, startExposed } from "../harness/exposed-peers.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { MIXED_CALLERS } from "../load/load.ts";
import { buildRelease } from "./earlier-program.ts";
import { releaseOf } from "./releases.ts";
import { stopNode } from "./rolling-restart.ts";

const ADMIN = { id: "admin", secret: "s".repeat(40) };
const NODES = [1, 2, 3];
const PEER_AUTH_OFF = ["--peer-auth", "off"];

test("a secured cluster of 2.0.0 with plaintext peers loses no send when it is upgraded, rolled back and switched to peer TLS", {
  timeout: 600_000,
}, async ({ skip }) => {
  const { program: earlier } = await buildRelease(releaseOf("2.0.0"), skip);
  const flags = ["--auth", "all", "--access-keys-file", "keys.yaml"];
  const cluster = await prepareCluster({ program: earlier, flags, accessKey: ADMIN });
  writeFileSync(join(cluster.folder, "keys.yaml"), `${ADMIN.id}: ${ADMIN.secret}\n`);
  await run(["certs", "--out", join(cluster.folder, "certs")]);
  const tls = (id: number) => ["--peer-tls-directory", `certs/node-${id}`];
  for (const id of NODES) startExposed(cluster, id);
  await cluster.leader();
  const load = await startLoad({ endpoints: cluster.endpoints, accessKey: ADMIN }, [MIXED_CALLERS]);
  const restart = async (id: number, program: string | undefined, more: readonly string[]) => {
    await stopNode(cluster, id);
    cluster.install(id, program);
    return startExposed(cluster, id, ...more);
  };
  const roll = async (program: string | undefined, flagsOf: (id: number) => readonly string[]) => {
    for (const id of NODES) {
      await restart(id, program, flagsOf(id));
      await cluster.leader({ ids: NODES });
      await load.waitForSends(20);
    }
  };
  const expectWarning = async (isExpected: boolean): Promise<void> => {
    const hasWarning = async (id: number) =>
      (await cluster.conditions(id)).includes("peers.plaintext");
    for (const id of NODES) await expect.poll(() => hasWarning(id)).toBe(isExpected);
  };

  // An upgrade without a peer setting stops at the first node, and so does a rollback that keeps peerAuth.
  await expectMissingPeerAuth(await restart(1, undefined, []));
  await roll(undefined, () => PEER_AUTH_OFF);
  await expectWarning(true);
  const unknowing = await restart(1, earlier, PEER_AUTH_OFF);
  expect((await unknowing.ended()).code).toBe(2);
  await roll(earlier, () => []);

  // The first rolling restart can be the upgrade itself. In its rollback, tlsOptional takes the place of peerAuth.
  await roll(undefined, (id) => [...tls(id), ...PEER_AUTH_OFF]);
  await expectWarning(true);
  await restart(3, earlier, [...tls(3), "--tls-optional"]);
  await cluster.leader({ ids: NODES });
  await restart(3, undefined, [...tls(3), ...PEER_AUTH_OFF]);
  await cluster.leader({ ids: NODES });

  // The second rolling restart closes the port, even on node 1, which accepts plaintext from its clients.
  await roll(undefined, (id) => [...tls(id), ...(id === 1 ? ["--tls-optional"] : [])]);
  await expectWarning(false);
  const isRejecting = async () => (await cluster.conditions(1)).includes("peers.untrusted");
  await until(async () => !(await isRejecting()), { what: "earlier rejections to expire" });
  const uncertified = await restart(3, undefined, PEER_AUTH_OFF);
  await until(isRejecting, { what: "node 1 to reject the node without a certificate" });
  await load.waitForSends(20);
  expect(uncertified.output).not.toContain("peer.up");
  expect(await cluster.ready(3)).toBe(false);
  await restart(3, undefined, tls(3));
  await cluster.leader({ ids: NODES });

  // The finished configuration has no new setting, so it rolls back unchanged.
  await roll(earlier, tls);
  await expectCleanDrain(load);
});

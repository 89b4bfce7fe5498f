/** Tests what becomes of stored access keys in a restore, also if the sealing key of the backup is lost. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { identityFlags } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { textAt } from "../harness/rpc.ts";

const ADMIN = { id: "emergency", secret: "0123456789abcdef0123456789abcdef" };

async function prepareNode(sealingKey: string) {
  const cluster = await prepareCluster({ nodes: 1, accessKey: ADMIN });
  const settings = {
    KQUEUEY_AUTH: "all",
    KQUEUEY_ACCESS_KEYS_FILE: join(cluster.folder, "access-keys.yaml"),
    KQUEUEY_SEALING_KEY_FILE: join(cluster.folder, "sealing.key"),
  };
  writeFileSync(settings.KQUEUEY_ACCESS_KEYS_FILE, `${ADMIN.id}: ${ADMIN.secret}\n`);
  writeFileSync(settings.KQUEUEY_SEALING_KEY_FILE, sealingKey.repeat(20));
  const start = async (): Promise<void> => {
    cluster.start(1, settings);
    await cluster.leader();
  };
  const attempt = async (args: readonly string[], { id, secret } = ADMIN) => {
    const env = {
      ...settings,
      KQUEUEY_ENDPOINT: cluster.url(1),
      KQUEUEY_ACCESS_KEY: `${id}:${secret}`,
    };
    const program = new Program(args, { env });
    const { code } = await program.ended();
    return { code, output: program.output, stdout: program.stdout };
  };
  const run = async (args: readonly string[], key = ADMIN): Promise<string> => {
    const { code, output, stdout } = await attempt(args, key);
    expect(code, output).toBe(0);
    return stdout;
  };
  return { cluster, start, run, attempt };
}

test("a backup whose sealing key is lost is restored, and its access keys work again after a rotation", async () => {
  const source = await prepareNode("lost");
  await source.start();
  await source.run(["queue", "create", "orders"]);
  await source.run(["send", "orders", "first order"]);
  await source.run(["key", "create", "shop", "--allow", "receive"]);
  const file = join(source.cluster.folder, "backup.kq");
  await source.run(["backup", file]);

  const target = await prepareNode("new");
  const output = await target.run(["restore", file, ...identityFlags(target.cluster, 1)]);
  expect(output).toMatch(/warning: .*such as shop.*sealing\.key lacks their sealing key/);
  await target.start();
  const remedy = /`kqueuey (key rotate .*?)`/.exec(output)?.[1] ?? "";
  const rotated = await target.run([...remedy.replace("NAME", "shop").split(" "), "--json"]);
  const shop = { id: "shop", secret: textAt(JSON.parse(rotated), "secret") };
  expect(await target.run(["receive", "orders"], shop)).toContain("first order");
  // This command fails if any stored secret still needs the lost key.
  await target.run(["key", "reseal"]);
});

test("access keys keep their expiry across a restart and a restore", async () => {
  const source = await prepareNode("same");
  await source.start();
  const create = async (id: string, lifetime: string) => {
    const args = ["key", "create", id, "--allow", "inspect", "--expires", lifetime, "--json"];
    const key: unknown = JSON.parse(await source.run(args));
    return { id, secret: textAt(key, "secret"), expiresAt: textAt(key, "expiresAt") };
  };
  const expired = await create("expired", "1ms");
  const valid = await create("valid", "8h");
  const file = join(source.cluster.folder, "backup.kq");
  await source.run(["backup", file]);
  await source.cluster.kill(1);
  const target = await prepareNode("same");
  await target.run(["restore", file, ...identityFlags(target.cluster, 1)]);

  for (const node of [source, target]) {
    await node.start();
    expect(await node.run(["key", "show", valid.id])).toContain(valid.expiresAt);
    expect((await node.attempt(["doctor"], valid)).output).toMatch(/^NOTE +node 1 +its metrics/m);
    const { output } = await node.attempt(["queue", "list"], expired);
    expect(output).toContain(`expired at ${expired.expiresAt}: ask an administrator`);
  }
});

/** Tests automatic backups with real nodes: missing mounts, a bucket, failover, alerts and successor clusters. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";
import { evaluate, expectation } from "../deploy/promtool.ts";
import type { Cluster } from "../harness/cluster.ts";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { startMinio } from "../harness/minio.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { disksUnavailable } from "../lab/capabilities.ts";

const root = mkdtempSync(join(tmpdir(), "kqueuey-backups-"));
afterAll(() => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));

function flagsFor(folder: string, interval: string): string[] {
  return ["--backup-to", folder, "--backup-interval-ms", interval, "--backup-retain", "1"];
}

/** Waits until a node has completed `count` backups, and returns their ids. */
function completed(cluster: Cluster, node: number, count: number): Promise<string[]> {
  const probe = (): string[] | false => {
    const lines = [...cluster.program(node).stdout.matchAll(/backup\.completed .*\bid=(\S+)/g)];
    return lines.length >= count && lines.map(([, id = ""]) => id);
  };
  return until(probe, { what: () => `backup ${count}: ${cluster.program(node).output}` });
}

function reported(cluster: Cluster, node: number, condition: string): Promise<boolean> {
  return until(() => cluster.program(node).stdout.includes(condition), { what: condition });
}

test("a missing mount fails only the backups, and another node continues them after a crash", async () => {
  const folder = join(root, "mount");
  const cluster = await startCluster({ flags: flagsFor(folder, "3s") });
  const at = ["--endpoint", cluster.url(3)];
  const logged = (text: string): Promise<boolean> =>
    until(() => cluster.running.some((id) => cluster.program(id).stdout.includes(text)), {
      what: text,
    });
  await logged(`${folder} does not exist`);
  mkdirSync(folder);
  await logged("on the node's own disk");
  await reported(cluster, 3, "backup.late");
  const doctor = new Program(["doctor", ...at]);
  await doctor.ended();
  expect(doctor.output).toContain(`could not complete an automatic backup: ${folder}`);
  expect(doctor.output).toContain("is overdue");
  expect(readdirSync(folder)).toEqual([]);

  await run(["backup", folder, ...at]);
  await completed(cluster, 1, 1);
  const before = await completed(cluster, 2, 0);
  await cluster.kill(1);
  await completed(cluster, 2, before.length + 1);
  await run(["verify", folder]);
});

test("a restore drill and an empty reinstall neither prune nor supersede the backups of production", async () => {
  const folder = join(root, "shared");
  const exists = (id = ""): boolean => existsSync(join(folder, "backups", `${id}.json`));
  const common = { id: "prod", nodes: 1 };
  const production = await startCluster(common);
  const at = ["--endpoint", production.url(1)];
  await run(["queue", "create", "orders", ...at]);
  await run(["send", "orders", "first order", ...at]);
  await run(["backup", `${folder}/`, ...at]);
  // Automatic backups are enabled only now, so that the first one neither finds the folder missing nor is interrupted.
  await production.kill(1);
  production.start(1, { KQUEUEY_BACKUP_TO: folder, KQUEUEY_BACKUP_RETAIN: "1" });
  const [original = ""] = await completed(production, 1, 1);

  const successor = { ...common, flags: flagsFor(folder, "2s") };
  const drill = await prepareCluster(successor);
  await run(["restore", folder, ...identityFlags(drill, 1)]);
  drill.start(1);
  for (const cluster of [drill, await startCluster(successor)]) {
    const [first] = await completed(cluster, 1, 2);
    // A prune spares one backup for each other lock, and the other successor may hold one at that moment.
    await until(() => !exists(first), { what: `the removal of backup ${first}` });
  }
  expect(exists(original)).toBe(true);

  const target = await prepareCluster(common);
  const restore = ["restore", folder, ...identityFlags(target, 1)];
  const { output } = await run(restore, "", 2);
  const choices = Array.from(output.matchAll(/^ {2}kqueuey (.*)/gm), ([, line = ""]) =>
    line.split(" "),
  );
  expect(choices).toHaveLength(3);
  await run(choices.find((words) => words.includes(original)) ?? []);
  target.start(1);
  await target.leader();
  expect((await run(["receive", "orders", "--endpoint", target.url(1)])).stdout).toContain(
    "first order",
  );
});

test("a backup to a disk that only its node has mounted is reported by the other node", async ({
  skip,
}) => {
  const reason = disksUnavailable();
  if (reason !== undefined) skip(reason);
  const folder = join(root, "unshared");
  mkdirSync(folder);
  const cluster = await prepareCluster({ nodes: 2, flags: flagsFor(folder, "3s") });
  cluster.start(1, {}, [
    "unshare",
    "--mount",
    "sh",
    "-c",
    'mount -t tmpfs disk "$0" && exec "$@"',
    folder,
  ]);
  cluster.start(2);
  await completed(cluster, 1, 1);
  await reported(cluster, 2, "backup.missing");
  const doctor = new Program(["doctor", "--endpoint", cluster.url(1)]);
  expect((await doctor.ended()).code).not.toBe(0);
  expect(doctor.output).toContain(`cannot find the last automatic backup: ${folder} lacks`);
});

test("a node with valid credentials takes over the backups to a bucket, and they can be restored", async ({
  skip,
}) => {
  const { url, env } = await startMinio(root, skip);
  const bucket = "s3://backups/queues";
  const cluster = await prepareCluster({
    nodes: 2,
    flags: flagsFor(bucket, "3s"),
    env: () => ({ ...env, AWS_ENDPOINT_URL_S3: url }),
  });
  cluster.start(1, { AWS_SECRET_ACCESS_KEY: "wrong" });
  cluster.start(2);
  await cluster.leader();
  await run(["queue", "create", "orders", "--endpoint", cluster.url(1)]);
  await run(["send", "orders", "first order", "--endpoint", cluster.url(1)]);
  const [first = ""] = await completed(cluster, 2, (await completed(cluster, 2, 0)).length + 2);
  await reported(cluster, 1, "backup.missing");
  expect(cluster.program(1).stdout).toMatch(/backup\.failed .*rejected the credentials/);
  for (const id of [2, 1]) await cluster.kill(id);

  const outputOf = async (command: string, ...flags: readonly string[]): Promise<string> => {
    const program = new Program([command, bucket, "--s3-endpoint", url, ...flags], { env });
    expect((await program.ended()).code, program.output).toBe(0);
    return program.output;
  };
  expect(await outputOf("backups")).not.toContain(first);
  const target = await prepareCluster({ nodes: 1 });
  await outputOf("restore", ...identityFlags(target, 1));
  target.start(1);
  await target.leader();
  const { stdout } = await run(["receive", "orders", "--endpoint", target.url(1)]);
  expect(stdout).toContain("first order");
});

test("backups that have never worked raise an alert and appear in the console", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const cluster = await startCluster({ nodes: 1, flags: flagsFor(join(root, "absent"), "2s") });
  const names = ["backup.failed", "backup.late"];
  for (const name of names) await reported(cluster, 1, name);

  const metrics = await (await fetch(`${cluster.url(1)}/metrics`)).text();
  const input = Array.from(metrics.matchAll(/^(\S*backup\S*) (\S+)$/gm), ([, series, value]) => ({
    series,
    values: `${value}x30`,
  }));
  const firing = expectation(
    'group by (condition) (ALERTS{alertstate="firing",condition!=""})',
    names.map((name) => `{condition="${name}"}`),
  );
  await evaluate([{ input_series: input, promql_expr_test: [firing] }], skip);

  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, errors } = await visit(browser, `${cluster.url(1)}/console`);
  await page.getByText("Node 1 could not complete an automatic backup").waitFor();
  await page.getByText("Node 1 reports that the automatic backup is overdue").waitFor();
  expect(errors).toEqual([]);
});

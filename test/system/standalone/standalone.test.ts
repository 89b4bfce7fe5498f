/** Runs the standalone archive as on a machine without Node.js: nothing but its launcher is on the PATH. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { startMinio } from "../harness/minio.ts";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { listAt, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { IMAGE_NODE } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { requireStandalone, type Standalone } from "./archive.ts";

/** A Node.js process that obeys these options cannot start. */
const NODE_OPTIONS = '--require "./no such hook.cjs"';

function start({ launcher, env, folder }: Standalone, ...args: readonly string[]): Program {
  const options = { program: launcher, cwd: folder, env: { NODE_OPTIONS, ...env } };
  const program = new Program(args, options);
  onTestFailed(() => console.log(program.output));
  onTestFinished(() => program.kill());
  return program;
}

/** Runs a command that must succeed, and returns its standard output. */
async function kqueuey(standalone: Standalone, ...args: readonly string[]): Promise<string> {
  const program = start(standalone, ...args);
  expect((await program.ended()).code, program.output).toBe(0);
  expect(program.output).not.toMatch(/\(node:\d+\)/);
  return program.stdout;
}

function serve({ launcher, env }: Standalone, edges: number): Promise<Cluster> {
  const flags = ["--edges", String(edges)];
  return startCluster({
    nodes: 1,
    flags,
    program: launcher,
    env: () => ({ NODE_OPTIONS, ...env }),
  });
}

function expectBundledRuntime({ root }: Standalone, pid: number): void {
  expect(readlinkSync(`/proc/${pid}/exe`)).toBe(realpathSync(join(root, "runtime/node")));
  const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
  expect(variables.filter((variable) => variable.startsWith("NODE_OPTIONS="))).toEqual([]);
}

describe("the standalone archive", () => {
  test("the archive has an LTS runtime, licences and valid checksums, and its files belong to root", async ({
    skip,
  }) => {
    const { archive, root } = await requireStandalone(skip);
    const check = (file: string, cwd: string) => run("sha256sum", ["--quiet", "-c", file], { cwd });
    expect(await check("SHA256SUMS", dirname(archive))).toEqual({ ok: true, output: "" });
    expect(await check("SHA256SUMS", root)).toEqual({ ok: true, output: "" });
    const read = (path: string): string => readFileSync(join(root, path), "utf8");
    const entries = (await run("tar", ["-tvzf", archive])).output.trim().split("\n");
    expect(entries.filter((line) => !/^[d-]rw.r-.r-. 0\/0 /.test(line))).toEqual([]);
    const files = entries.filter((line) => line.startsWith("-") && !line.endsWith("/SHA256SUMS"));
    expect(read("SHA256SUMS").trim().split("\n")).toHaveLength(files.length);
    expect(read("LICENSE")).toContain("MIT");
    expect(read("runtime/LICENSE")).toContain("Node.js");
    expect(read("bundle/LICENSES.txt")).toContain("@bufbuild/protobuf");
    expect(read("bundle/CONSOLE-LICENSES.txt")).toContain("react");
    const ltsVersion = "process.release.lts && process.versions.node";
    const { output } = await run(join(root, "runtime/node"), ["-p", ltsVersion]);
    expect(output).toBe(`${IMAGE_NODE.version}\n`);
  });

  test("the launcher follows absolute, relative and directory links, and explains why a copy fails", async ({
    skip,
  }) => {
    const { folder, root } = await requireStandalone(skip);
    const at = (path: string): string => join(folder, path);
    renameSync(root, at("my $apps *"));
    mkdirSync(at("usr/bin"), { recursive: true });
    symlinkSync("my $apps */bin", at("current"));
    symlinkSync("../../current/kqueuey", at("usr/bin/kqueuey"));
    symlinkSync("usr/bin", at("bin"));
    symlinkSync(at("bin/kqueuey"), at("kq"));
    const env = { PATH: at("bin"), CDPATH: folder, NODE_OPTIONS };
    const shell = (line: string) => run("/bin/sh", ["-c", line], { cwd: folder, env });
    for (const command of ["kqueuey", "./kq", "/bin/sh kq", "current/kqueuey"]) {
      expect((await shell(`${command} --version`)).output).toMatch(/^(kqueuey )?\d+\.\d+\.\d+/);
    }
    cpSync(at("current/kqueuey"), at("usr/bin/copy"));
    const { ok, output } = await shell("copy --version");
    expect(ok).toBe(false);
    expect(output).toContain("link to bin/kqueuey instead of copying it");
  });

  test("dev runs three nodes without NODE_OPTIONS, and the commands that it suggests work", async ({
    skip,
  }) => {
    const standalone = await requireStandalone(skip);
    const { folder, env } = standalone;
    const port = await freePortBase([0, 1, 10, 11, 20, 21]);
    const ports = ["--client-port-base", String(port), "--peer-port-base", String(port + 1)];
    const dev = start(standalone, "dev", ...ports);
    await until(() => !dev.running || dev.stdout.includes("Ctrl-C"), { what: "the welcome text" });
    const state: unknown = JSON.parse(readFileSync(join(folder, ".kqueuey/dev.json"), "utf8"));
    const pids = listAt(state, "nodes").map((node) => numberAt(node, "pid"));
    expect(pids).toHaveLength(3);
    for (const pid of pids) expectBundledRuntime(standalone, pid);
    expect(dev.stdout).not.toContain("npx");
    const examples = dev.stdout.match(/^ {2}kqueuey (queue|send|receive) .*/gm) ?? [];
    const { ok, output } = await run("/bin/sh", ["-ec", examples.join("\n")], { cwd: folder, env });
    expect(ok, output).toBe(true);
    expect(output).toMatch(/\bhi\b/);
    dev.signal("SIGTERM");
    expect((await dev.ended()).code).toBe(0);
  });

  test("serve runs its edges without NODE_OPTIONS, and stops gracefully when the launcher is signalled", async ({
    skip,
  }) => {
    const standalone = await requireStandalone(skip);
    const cluster = await serve(standalone, 2);
    const node = cluster.program(1);
    for (const pid of [node.pid, ...(await edgesOf(cluster, 1, 2))]) {
      expectBundledRuntime(standalone, pid);
    }
    const queue = ["jobs", "--endpoint", cluster.url(1)];
    await kqueuey(standalone, "queue", "create", ...queue);
    await kqueuey(standalone, "send", ...queue, "two  words $HOME *");
    expect(await kqueuey(standalone, "receive", ...queue)).toContain("two  words $HOME *");
    node.signal("SIGTERM");
    expect((await node.ended()).code).toBe(0);
    expect(node.output).not.toMatch(/\(node:\d+\)|unrecognized flag/);
  });

  test("serve finds the backup process and its S3 client in the archive", async ({ skip }) => {
    const { launcher, env, folder } = await requireStandalone(skip);
    const minio = await startMinio(folder, skip);
    const cluster = await prepareCluster({
      nodes: 1,
      flags: ["--backup-to", "s3://backups"],
      program: launcher,
    });
    const node = cluster.start(1, {
      NODE_OPTIONS,
      ...env,
      ...minio.env,
      AWS_ENDPOINT_URL_S3: minio.url,
    });
    await until(() => /backup\.(completed|failed)/.test(node.stdout), { what: "a backup" });
    expect(node.stdout).toContain("backup.completed");
  });

  test("work gives its command the user's NODE_OPTIONS and PATH, and none of the launcher's variables", async ({
    skip,
  }) => {
    const standalone = await requireStandalone(skip);
    const url = (await serve(standalone, 1)).url(1);
    const client = createClient({ endpoints: [url] });
    onTestFinished(() => client.close());
    await client.createQueue("jobs");
    await client.queue("jobs").send("job");
    // The launcher has a shell variable with the name `file`.
    const env = { file: "the user's value", ...standalone.env };
    const command = ["/bin/sh", "-c", "/usr/bin/env > partial && /bin/mv partial environment"];
    const worker = start(
      { ...standalone, env },
      "work",
      "jobs",
      "--endpoint",
      url,
      "--",
      ...command,
    );
    const path = join(standalone.folder, "environment");
    await until(() => !worker.running || existsSync(path), { what: "the job to run" });
    expectBundledRuntime(standalone, worker.pid);
    const variables = readFileSync(path, "utf8").split("\n");
    const named = (name: string): string[] => variables.filter((line) => line.startsWith(name));
    for (const [name, value] of Object.entries({ NODE_OPTIONS, ...env })) {
      expect(named(`${name}=`)).toEqual([`${name}=${value}`]);
    }
    expect([...named("_KQUEUEY"), ...named("_kqueuey")]).toEqual([]);
    worker.signal("SIGTERM");
    expect((await worker.ended()).code).toBe(0);
    expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("the console of the archive shows the queues in a browser", async ({ skip }) => {
    if (browserPath === undefined) skip(NO_BROWSER);
    const standalone = await requireStandalone(skip);
    const url = (await serve(standalone, 1)).url(1);
    await kqueuey(standalone, "queue", "create", "letters", "--endpoint", url);
    const browser = await openBrowser();
    onTestFinished(() => browser.close());
    const { page, errors } = await visit(browser, `${url}/console/queues`);
    await page.getByRole("link", { name: "letters" }).waitFor();
    expect(errors).toEqual([]);
  });
});

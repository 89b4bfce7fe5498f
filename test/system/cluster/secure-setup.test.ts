/**
 * Runs the section "Set up a secure cluster" of docs/operate/security.md against three real nodes. The configuration
 * and the commands come from the page, and only addresses and paths are replaced, so the page cannot go stale.
 */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { succeeds } from "../tools/run.ts";

const PAGE = new URL("../../../docs/operate/security.md", import.meta.url);
const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));
const NODE_IDS = [1, 2, 3];

/** A temporary folder that stands in for the operator's workstation, and the nodes' loopback ports. */
interface Sandbox {
  readonly folder: string;
  /** The client ports of nodes 1 to 3, followed by their peer ports. */
  readonly ports: readonly number[];
}

test("the documented secure cluster serves a client with a key through a follower over TLS, and rejects one without", async ({
  skip,
}) => {
  if (!(await succeeds("curl", "--version"))) return skip("curl is not installed");
  if (!(await succeeds("openssl", "version"))) return skip("openssl is not installed");
  const sandbox = await createSandbox();
  await runShell(sandbox, codeBlock(1, "sh"));
  for (const id of NODE_IDS) startNode(sandbox, id);
  for (const id of NODE_IDS) {
    await until(async () => (await callWithoutKey(sandbox, id, "/readyz")).status === 200, {
      what: `node ${id} to become ready`,
    });
  }

  const createKeys = codeBlock(3, "sh");
  expect(await runShell(sandbox, createKeys)).toContain("KQUEUEY_ACCESS_KEY=admin:");
  // The page continues in the same shell, so later commands need the variables that this step exported.
  const variables = createKeys.match(/^export .*$/gm)?.join("\n") ?? "";
  const findLeader = async (): Promise<number> => {
    const status = await runShell(sandbox, `${variables}\nkqueuey cluster status --json`);
    return Number(/"leader":\s*(\d+)/.exec(status)?.[1]);
  };
  const leader = await findLeader();
  expect(NODE_IDS).toContain(leader);
  const follower = leader === 2 ? 3 : 2;

  const clientCalls = codeBlock(4, "sh").replaceAll("10.0.0.2", `10.0.0.${follower}`);
  const output = await runShell(sandbox, `${variables}\n${clientCalls}`);
  expect(output).toContain("from kqueuey");
  expect(output).toContain("from curl");
  expect(await findLeader()).toBe(leader);

  const send = JSON.stringify({ queue: "orders", messages: [{ text: "anonymous" }] });
  const rejected = await callWithoutKey(sandbox, follower, "/kqueuey.v1.QueueService/Send", send);
  expect(rejected).toEqual({ status: 401, body: expect.stringMatching(/unauthenticated/i) });
  await expect(fetch(`http://127.0.0.1:${sandbox.ports[follower - 1]}/readyz`)).rejects.toThrow();
});

/** Returns the first code block in `language` under the page's heading for the numbered step. */
function codeBlock(step: number, language: "sh" | "yaml"): string {
  const sections = readFileSync(PAGE, "utf8").split(/^#{2,3} /m);
  const section = sections.find((text) => text.startsWith(`${step}. `)) ?? "";
  const block = new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, "m").exec(section)?.[1];
  if (block === undefined) throw new Error(`step ${step} of security.md has no ${language} block`);
  return block;
}

async function createSandbox(): Promise<Sandbox> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-secure-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, "bin"));
  symlinkSync(CLI, join(folder, "bin", "kqueuey"));
  return { folder, ports: await freePorts(2 * NODE_IDS.length) };
}

/** Replaces the page's addresses, 10.0.0.1 to 10.0.0.3, with loopback and the sandbox's ports. */
function toLoopback({ ports }: Sandbox, text: string): string {
  return text
    .replaceAll(/10\.0\.0\.(\d):(9324|9325)/g, (_, id: string, port: string) => {
      const offset = port === "9324" ? 0 : NODE_IDS.length;
      return `127.0.0.1:${ports[offset + Number(id) - 1]}`;
    })
    .replaceAll(/10\.0\.0\.\d/g, "127.0.0.1");
}

/** Runs commands of the page in the sandbox, and returns their standard output. Fails if any command fails. */
async function runShell(sandbox: Sandbox, script: string): Promise<string> {
  const { folder } = sandbox;
  const path = [join(folder, "bin"), dirname(process.execPath), process.env["PATH"]];
  // A minimal environment keeps the developer's contexts, access keys and proxy settings out of the commands.
  const env = { PATH: path.join(delimiter), HOME: folder };
  const args = ["-e", "-c", toLoopback(sandbox, script)];
  const { stdout } = await promisify(execFile)("sh", args, { cwd: folder, env, timeout: 120_000 });
  return stdout;
}

/** Starts a node with the page's configuration, which is written for node 1, and the page's `serve` command. */
function startNode(sandbox: Sandbox, id: number): void {
  const { folder } = sandbox;
  const file = join(folder, `node-${id}.yaml`);
  const config = codeBlock(2, "yaml")
    .replace("nodeId: 1", `nodeId: ${id}`)
    .replaceAll("Listen: 10.0.0.1", `Listen: 10.0.0.${id}`)
    .replaceAll("/etc/kqueuey", join(folder, "certs", `node-${id}`))
    .replace("/var/lib/kqueuey", join(folder, `data-${id}`));
  writeFileSync(file, toLoopback(sandbox, config));
  const [, ...args] = codeBlock(2, "sh").trim().split(" ");
  const node = new Program(args.map((word) => (word === "/etc/kqueuey.yaml" ? file : word)));
  onTestFailed(() => console.log(node.output));
  onTestFinished(() => node.kill());
}

/** Sends an HTTPS request that trusts the cluster's CA but has no access key. With a body, it is a POST. */
function callWithoutKey(
  { folder, ports }: Sandbox,
  id: number,
  path: string,
  body?: string,
): Promise<{ readonly status: number | undefined; readonly body: string }> {
  const options = {
    method: body === undefined ? "GET" : "POST",
    headers: { "content-type": "application/json" },
    ca: readFileSync(join(folder, "certs", "ca.crt")),
    agent: false,
  };
  return new Promise((resolve, reject) => {
    request(`https://127.0.0.1:${ports[id - 1]}${path}`, options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve({ status: response.statusCode, body: text }));
    })
      .on("error", reject)
      .end(body);
  });
}

/**
 * The errand that a client of every language runs (its rules stand in each program's own words): make a queue
 * with attributes and tags, send messages one by one and in batches with every kind of attribute, say "half"
 * half-way, receive and delete every one of them, meet the errors that programs compare, delete the queue.
 * The cluster speaks TLS, checks signatures and holds the key to its rights; where asked, its leader is killed at
 * "half".
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFailed, onTestFinished } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { ClientProgram } from "./client-program.ts";

/** What AWS's documentation signs its examples with. */
export const CREDENTIALS: { readonly accessKeyId: string; readonly secretAccessKey: string } = {
  accessKeyId: "AKIAIOSFODNN7EXAMPLE",
  secretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
};

/** Three nodes that take requests of `CREDENTIALS` alone, in clear text. */
export async function startSigningCluster(): Promise<Cluster> {
  return startCluster({ flags: keyFlags(CREDENTIALS.secretAccessKey) });
}

/** The same by https; the key may use the queue `name`, and see that there are no others. */
export async function startSecureCluster(name: string): Promise<Cluster> {
  const allow = ["watch", ...["manage", "send", "receive"].map((action) => `${action}:${name}`)];
  const key = JSON.stringify({ secret: CREDENTIALS.secretAccessKey, allow });
  return startCluster({ flags: keyFlags(key), certificates: await certificates() });
}

function keyFlags(key: string): string[] {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-keys-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "keys.yaml");
  writeFileSync(file, `${CREDENTIALS.accessKeyId}: ${key}\n`);
  return ["--auth", "keys", "--access-keys-file", file];
}

let certificateFolder: string | undefined;

afterAll(() => {
  if (certificateFolder !== undefined) rmSync(certificateFolder, { recursive: true, force: true });
});

/** Returns a folder with certificates for nodes 1 to 3 and their CA in `ca.crt`. It is created once per test file. */
export async function certificates(): Promise<string> {
  if (certificateFolder === undefined) {
    certificateFolder = mkdtempSync(join(tmpdir(), "kqueuey-certificates-"));
    const program = new Program(["certs", "--out", certificateFolder]);
    expect((await program.ended()).code, program.output).toBe(0);
  }
  return certificateFolder;
}

/** The environment in which every SDK finds the credentials, and nothing of this machine's own. */
export function clientEnv(endpoint: string): Record<string, string> {
  return {
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_REGION: "eu-west-1",
    AWS_DEFAULT_REGION: "eu-west-1",
    AWS_CONFIG_FILE: "none",
    AWS_SHARED_CREDENTIALS_FILE: "none",
    AWS_EC2_METADATA_DISABLED: "true",
    KQUEUEY_TEST_ENDPOINT: endpoint,
  };
}

/** Starts a client program that ends with the test. */
export function startProgram(
  command: readonly string[],
  options: { readonly cwd: string; readonly env: Readonly<Record<string, string>> },
): ClientProgram {
  const program = new ClientProgram(command, options);
  onTestFailed(() => console.log(program.output));
  onTestFinished(() => program.kill());
  return program;
}

/** Runs the errand of `command` on a fresh cluster. */
export async function runErrand(
  command: readonly string[],
  options: { readonly cwd: string; readonly killLeader: boolean },
): Promise<void> {
  const cluster = await startSecureCluster("errand");
  const leader = await cluster.leader();
  const env = {
    ...clientEnv(cluster.url(cluster.otherThan(leader))),
    AWS_CA_BUNDLE: join(await certificates(), "ca.crt"),
  };
  const program = startProgram(command, { cwd: options.cwd, env });
  await program.said("half");
  if (options.killLeader) await cluster.kill(leader);
  expect({ code: await program.ended(), output: program.output }).toMatchObject({ code: 0 });
}

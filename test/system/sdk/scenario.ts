/**
 * Runs the scenario that the client in each language implements: create a queue with attributes and tags, send messages
 * singly and in batches with every attribute type, print "half" midway, receive and delete all messages, check the
 * error codes, and delete the queue.
 *
 * The cluster uses TLS, verifies signatures and enforces the access key's permissions. The leader can be killed when
 * the client prints "half".
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFailed, onTestFinished } from "vitest";
import { type Cluster, type ClusterOptions, FIRST_DATA_GROUP } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { ClientProgram } from "./client-program.ts";

/** The example credentials from the AWS documentation. */
export const CREDENTIALS: { readonly accessKeyId: string; readonly secretAccessKey: string } = {
  accessKeyId: "AKIAIOSFODNN7EXAMPLE",
  secretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
};

/** Starts a plaintext three-node cluster that accepts only requests signed with `CREDENTIALS`. */
export async function startSigningCluster(): Promise<Cluster> {
  return startCluster(keyOptions(CREDENTIALS.secretAccessKey));
}

/**
 * Starts a cluster with TLS and signature checks. The access key may use only the queue `name`, and may list queues.
 */
export async function startSecureCluster(
  name: string,
  flags: readonly string[] = [],
): Promise<Cluster> {
  const allow = ["watch", ...["manage", "send", "receive"].map((action) => `${action}:${name}`)];
  const key = JSON.stringify({ secret: CREDENTIALS.secretAccessKey, allow });
  return startCluster({ ...keyOptions(key, flags), certificates: await certificates() });
}

/**
 * Returns the options of a cluster that requires the access key of `CREDENTIALS`, whose entry in the key file is `key`.
 * The harness gets a key of its own.
 */
export function keyOptions(key: string, flags: readonly string[] = []): ClusterOptions {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-keys-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "keys.yaml");
  const accessKey = { id: "harness", secret: "a-secret-for-this-test-only" };
  writeFileSync(file, `${CREDENTIALS.accessKeyId}: ${key}\n${accessKey.id}: ${accessKey.secret}\n`);
  return { flags: ["--auth", "all", "--access-keys-file", file, ...flags], accessKey };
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

/** Returns an environment that gives every SDK the test credentials and hides this machine's AWS configuration. */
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

/** Starts a client program that is killed when the test ends. */
export function startProgram(
  command: readonly string[],
  options: { readonly cwd: string; readonly env: Readonly<Record<string, string>> },
): ClientProgram {
  const program = new ClientProgram(command, options);
  onTestFailed(() => console.log(program.output));
  onTestFinished(() => program.kill());
  return program;
}

/** Runs a scenario client against a new cluster and expects it to exit with code 0. */
export async function runScenario(
  command: readonly string[],
  options: { readonly cwd: string; readonly killLeader: boolean },
): Promise<void> {
  const cluster = await startSecureCluster("scenario");
  const leader = await cluster.leader({ group: FIRST_DATA_GROUP });
  const env = {
    ...clientEnv(cluster.url(cluster.otherThan(leader))),
    AWS_CA_BUNDLE: join(await certificates(), "ca.crt"),
  };
  const program = startProgram(command, { cwd: options.cwd, env });
  await program.waitForLine("half");
  if (options.killLeader) await cluster.kill(leader);
  expect({ code: await program.ended(), output: program.output }).toMatchObject({ code: 0 });
}

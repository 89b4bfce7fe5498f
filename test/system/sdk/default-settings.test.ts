/**
 * Tests the current AWS SDKs with their default retry settings, over TLS, and over HTTP/2 where they offer it.
 *
 * The client in each language creates the queue "defaults", and runs four concurrent tasks. Each task first sends and
 * receives 50 messages, and deletes none. The client then prints "sending", and the tasks send until the file "stop"
 * exists. It prints "sent BODY" or "received BODY" for each message, and exits with an error if any call fails.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { expect, type TestContext, test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { javaCommand } from "./java-command.ts";
import {
  CREDENTIALS,
  certificates,
  clientEnv,
  startProgram,
  startSecureCluster,
} from "./scenario.ts";

const JOBS = 200;
const OUTAGE_MS = 5_000;

type Command = (skip: TestContext["skip"]) => readonly string[] | Promise<readonly string[]>;

const COMMANDS = {
  JavaScript: () => [process.execPath, sourceFolder("sdk/javascript/default-settings.mjs")],
  Python: (skip) => [
    join(requireTool(TOOLS.boto3, skip), "bin", "python"),
    sourceFolder("sdk/python/default_settings.py"),
  ],
  Go: (skip) => [join(requireTool(TOOLS.goClient, skip), "client"), "defaults"],
  Java: (skip) => javaCommand("scenario.Defaults", skip),
} satisfies Record<string, Command>;

test.for([
  { sdk: "JavaScript", protocol: "HTTP/1.1", edges: 0 },
  { sdk: "JavaScript", protocol: "HTTP/2", edges: 1 },
  { sdk: "Python", protocol: "HTTP/1.1", edges: 0 },
  { sdk: "Go", protocol: "HTTP/2", edges: 0 },
  { sdk: "Java", protocol: "HTTP/1.1", edges: 0 },
  { sdk: "Java", protocol: "HTTP/2", edges: 0 },
] as const)(
  "the SDK for $sdk over $protocol with $edges edges repeats no job, and five seconds without a quorum fail no send",
  async ({ sdk, protocol, edges }, { skip }) => {
    const command = [...(await COMMANDS[sdk](skip)), protocol];
    const cluster = await startSecureCluster("defaults", ["--edges", `${edges}`]);
    const ca = join(await certificates(), "ca.crt");
    const env = { ...clientEnv(cluster.url(1)), AWS_CA_BUNDLE: ca, NODE_EXTRA_CA_CERTS: ca };
    const program = startProgram(command, { cwd: cluster.folder, env });
    const bodies = (verb: string): string[] =>
      program.output.split("\n").filter((line) => line.startsWith(`${verb} `));
    await program.waitForLine("sending");
    expect(new Set(bodies("received")).size).toBe(JOBS);

    for (const id of [2, 3]) cluster.pause(id);
    await sleep(OUTAGE_MS);
    for (const id of [2, 3]) cluster.resume(id);
    writeFileSync(join(cluster.folder, "stop"), "");
    expect(await program.ended()).toBe(0);

    const client = createClient({
      endpoints: [cluster.url(1)],
      accessKey: { id: CREDENTIALS.accessKeyId, secret: CREDENTIALS.secretAccessKey },
      tls: { ca: readFileSync(ca, "utf8") },
    });
    const counts = await client.describeQueue("defaults").finally(() => client.close());
    expect(bodies("sent").length).toBeGreaterThan(JOBS);
    expect(counts).toMatchObject({ inFlight: JOBS, available: bodies("sent").length - JOBS });
  },
);

/** Tests topics with unmodified programs: a boto3 application and the AWS CLI. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { FIRST_DATA_GROUP } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import type { ClientProgram } from "./client-program.ts";
import { CREDENTIALS, certificates, clientEnv, keyOptions, startProgram } from "./scenario.ts";

const cwd = sourceFolder("sdk/python");

test("each subscriber of a boto3 application gets its messages once while the topic's leader is killed", async ({
  skip,
}) => {
  const python = join(requireTool(TOOLS.boto3, skip), "bin", "python");
  const rights = ["manage", "receive", "manage-topics", "subscribe", "publish"];
  const allow = ["watch", ...rights.map((right) => `${right}:shop-*`)];
  const key = JSON.stringify({ secret: CREDENTIALS.secretAccessKey, allow });
  const cluster = await startCluster({
    ...keyOptions(key, ["--edges", "1"]),
    certificates: await certificates(),
  });
  // The application creates its topic first, so the topic is in the first data group.
  const leader = await cluster.leader({ group: FIRST_DATA_GROUP });
  const env = {
    ...envFor(cluster.url(cluster.otherThan(leader))),
    AWS_CA_BUNDLE: join(await certificates(), "ca.crt"),
  };
  const killed = join(cluster.folder, "killed");
  const program = startProgram([python, "topics.py", killed], { cwd, env });
  await program.waitForLine("publishing");
  await cluster.kill(leader);
  writeFileSync(killed, "");
  expect(await outputOf(program)).toContain("orders once");
});

test("the AWS CLI creates a topic, subscribes a queue and publishes", async ({ skip }) => {
  const python = join(requireTool(TOOLS.awsCli, skip), "bin", "python");
  const cluster = await startCluster({ nodes: 1 });
  const sns = (...args: string[]): Promise<string> => {
    const options = ["--endpoint-url", cluster.url(1), "--output", "text"];
    const command = [python, "-W", "ignore", "-m", "awscli", ...options, "sns", ...args];
    return outputOf(startProgram(command, { cwd, env: envFor(cluster.url(1)) }));
  };
  await using client = createClient({ endpoints: cluster.endpoints });
  await client.createQueue("mail");
  const topic = await sns("create-topic", "--name", "news");
  const endpoint = ["--notification-endpoint", "arn:aws:sqs:eu-west-1:000000000000:mail"];
  await sns("subscribe", "--topic-arn", topic, "--protocol", "sqs", ...endpoint);
  const id = await sns("publish", "--topic-arn", topic, "--message", "a & b", "--subject", "Hello");
  const [message] = await client.queue("mail").receive({ waitMs: 20_000 });
  expect(JSON.parse(message?.text ?? "")).toMatchObject({
    MessageId: id,
    TopicArn: topic,
    Subject: "Hello",
    Message: "a & b",
  });
});

function envFor(endpoint: string): Record<string, string> {
  return { ...clientEnv(endpoint), AWS_ENDPOINT_URL: endpoint, PYTHONDONTWRITEBYTECODE: "1" };
}

/** Waits for a program to succeed, and returns what it printed. */
async function outputOf(program: ClientProgram): Promise<string> {
  expect(await program.ended(), program.output).toBe(0);
  return program.output.trim();
}

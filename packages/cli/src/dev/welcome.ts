/** The text that `kqueuey dev` prints once the cluster is ready: addresses, leader and examples to copy. */

import type { Declarations } from "@kqueuey/server";
import { DEFAULT_ENDPOINTS } from "../args/values.ts";
import { shellWord } from "../render/shell-word.ts";
import type { DevPlan } from "./plan.ts";
import { DEV_HOST } from "./plan.ts";
import { DEV_FOLDER } from "./state-file.ts";

/** What the welcome text says besides the plan. */
export interface WelcomeFacts {
  readonly leader: number | undefined;
  /** The number of nodes that store each queue, if it is known. */
  readonly replicas?: number | undefined;
  /** The data directory as the user typed it. */
  readonly dataDir: string;
  readonly declarations?: Declarations | undefined;
  /** Whether edits of their file are applied. */
  readonly isFollowed?: boolean;
  /** The launcher of the standalone archive, whose users may not have npx. */
  readonly launcher?: string | undefined;
}

/** Renders the welcome text. */
export function welcomeText(plan: DevPlan, facts: WelcomeFacts): string {
  const { leader, dataDir } = facts;
  const program = programName(facts.launcher);
  const urls = plan.nodes.map((node) => node.clientUrl);
  const [url = ""] = urls;
  const endpoints = `${DEV_HOST}:${plan.nodes.map((node) => node.clientPort).join(",")}`;
  const flag = `${DEFAULT_ENDPOINTS},`.startsWith(`${endpoints},`)
    ? ""
    : ` --endpoint ${endpoints}`;
  const nodes = plan.nodes.map(
    (node) => `  node ${node.id}  ${node.clientUrl}${node.id === leader ? "  leader" : ""}`,
  );
  return `
KQueuey is running: cluster "${plan.clusterId}", ${urls.length} ${urls.length === 1 ? "node" : "nodes"}, ${
    leader === undefined ? "no leader yet" : `node ${leader} is the leader`
  }.

${nodes.join("\n")}

Web console: ${url}/console
${declaredText(facts, flag)}
Create a queue, and send a first job:

  ${program} queue create hello${flag}
  ${program} send hello "hi"${flag}
  ${program} receive hello --ack${flag}

Then use the queue with the Node.js client:

  import { createClient } from "@kqueuey/client";
  const hello = createClient({ endpoints: ["${url}"] }).queue("hello");
  await hello.send({ data: { name: "Ada" } });
  hello.work((job) => console.log(job.text));

${curlText(url)}or with the AWS SDK (npm install @aws-sdk/client-sqs):

  import { GetQueueUrlCommand, SendMessageCommand, SQSClient } from "@aws-sdk/client-sqs";
  const credentials = { accessKeyId: "any", secretAccessKey: "any" };
  const sqs = new SQSClient({ endpoint: "${url}", region: "us-east-1", credentials });
  const { QueueUrl } = await sqs.send(new GetQueueUrlCommand({ QueueName: "hello" }));
  await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: "hi" }));
${scalingText(plan, facts)}
Data and logs are in ${dataDir}. Ctrl-C stops all nodes; the data is kept (--fresh deletes it).
`;
}

/** The examples are omitted on Windows, where cmd.exe and each version of PowerShell quote JSON differently. */
function curlText(url: string): string {
  if (process.platform === "win32") return "";
  const call = `curl -s ${url}/kqueuey.v1.QueueService`;
  const json = "-H 'content-type: application/json' -d";
  return `with curl:

  ${call}/Send ${json} '{"queue":"hello","messages":[{"text":"hi"}]}'
  ${call}/Receive ${json} '{"queue":"hello"}'

`;
}

/**
 * Without `--no`, npx would download any package of this name if the program is not installed. Without `--`, it would
 * take a flag that directly follows the name, such as `--help`, for its own.
 */
function programName(launcher: string | undefined): string {
  return launcher === undefined ? "npx --no -- kqueuey" : shellWord(launcher);
}

/** Confirms that the declared queues exist. It is empty without `--declare`. */
function declaredText({ declarations, isFollowed, launcher }: WelcomeFacts, flag: string): string {
  if (declarations === undefined) return "";
  if (isFollowed)
    return `\nWhat you add or change in ${declarations.file} is applied when you save it. What you remove stays.\n`;
  const program = programName(launcher);
  const kinds = `queues${declarations.topics.length > 0 ? ", topics" : ""} and schedules`;
  return `
The ${kinds} of ${declarations.file} exist. Those that existed before were not changed.
To update them, add --watch, or run:

  ${program} apply ${shellWord(declarations.file)}${flag}
`;
}

/** Explains how to experiment with a cluster that spreads its queues. It is empty if every node stores every queue. */
function scalingText({ nodes }: DevPlan, { dataDir, replicas, launcher }: WelcomeFacts): string {
  if (replicas === undefined || replicas >= nodes.length) return "";
  const program = programName(launcher);
  const flag = dataDir === DEV_FOLDER ? "" : ` --data-dir ${shellWord(dataDir)}`;
  return `
Each queue is stored on ${replicas} of the ${nodes.length} nodes. Run these in another terminal, and watch the console's
Cluster page restore and even out the replicas:

  ${program} dev --kill-node ${nodes.at(-1)?.id}${flag}
  ${program} dev --add-node${flag}
`;
}

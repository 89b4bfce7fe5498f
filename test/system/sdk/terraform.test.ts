/** Runs OpenTofu with the configuration of docs/guides/terraform.md. It mostly waits for the provider. */
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { AccessKey } from "@kqueuey/client";
import { expect, test } from "vitest";
import { type Deployment, shareDeployment } from "../guides/deployment.ts";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";

const GUIDE = new URL("../../../docs/guides/terraform.md", import.meta.url);
/** Only an id: the provider sends every call to the endpoints of the guide's configuration. */
const IMPORTED_URL = "https://sqs.eu-west-1.amazonaws.com/000000000000/shop-reports";
const deploy = shareDeployment();

test("OpenTofu creates queues, topics and subscriptions while a node is killed, plans no further change, and destroys them", {
  // A correct run takes seven to nine minutes on a busy machine.
  timeout: 1_200_000,
}, async ({ skip }) => {
  const installation = join(requireTool(TOOLS.openTofu, skip), "env");
  const allow = ["manage", "manage-topics", "subscribe"].map((right) => `${right}:shop-*`);
  const deployment = await deploy(skip);
  const accessKey = await deployment.createKey("terraform", allow.join());
  await using client = deployment.connect(accessKey);
  await client.createQueue("shop-dead.fifo");
  const tofu = createWorkspace(installation, deployment, accessKey);

  // The provider polls a new queue for about 25 seconds, and nginx spreads those calls over all nodes.
  const killLeader = async (): Promise<void> => {
    await until(() => client.describeQueue("shop-failed"), {
      what: "the first queue",
      timeoutMs: 600_000,
    });
    await deployment.killNode(await deployment.leaderOf("shop-failed"));
  };
  const [applied] = await Promise.all([tofu("apply", "-auto-approve"), killLeader()]);
  expect(applied).toContain(`:000000000000:user/${accessKey.id}`);
  expect((await client.listSubscriptions()).subscriptions).toMatchObject([
    { topic: "shop-orders", queue: "shop-billing", deadLetterQueue: "shop-failed" },
    { topic: "shop-payments.fifo", queue: "shop-ledger.fifo", deadLetterQueue: "shop-dead.fifo" },
  ]);
  // The guide's advice: a queue can be imported by a URL with Amazon's host, and its retention stays off.
  await client.setQueueAttributes("shop-reports", { retentionMs: 0 });
  await tofu("state", "rm", "aws_sqs_queue.reports");
  await tofu("import", "aws_sqs_queue.reports", IMPORTED_URL);
  expect(await tofu("plan", "-detailed-exitcode")).toContain("No changes.");
  // The provider waits for minutes after each deletion. Without the queue on which another depends, it waits once.
  await client.setQueueAttributes("shop-billing", { deadLetter: null });
  await client.topic("shop-orders").subscribe("shop-billing");
  await client.deleteQueue("shop-failed");
  expect(await tofu("destroy", "-auto-approve")).toContain("8 destroyed");
  expect((await client.listSubscriptions()).subscriptions).toEqual([]);
});

/** Writes the configuration, and returns a function that runs one command on it and expects it to succeed. */
function createWorkspace(
  installation: string,
  deployment: Deployment,
  accessKey: AccessKey,
): (...args: string[]) => Promise<string> {
  const cwd = join(deployment.folder, "terraform");
  cpSync(sourceFolder("sdk/terraform"), cwd, { recursive: true });
  const blocks = [...readFileSync(GUIDE, "utf8").matchAll(/```hcl\n(.*?)```/gs)];
  writeFileSync(join(cwd, "main.tf"), blocks.map(([, block]) => block).join("\n"));
  const env = {
    ...deployment.awsEnv,
    AWS_CA_BUNDLE: deployment.caFile,
    TF_CLI_CONFIG_FILE: join(cwd, "tofurc"),
    TF_VAR_key: JSON.stringify(accessKey),
    // The provider allocates the schemas of all AWS services at each start. Fewer garbage collections save CPU time.
    GOGC: "400",
  };
  // An override needs no `tofu init`, and saves each command from hashing the provider's executable of over 1 GB.
  const override = `dev_overrides { "hashicorp/aws" = ${JSON.stringify(providerFolder(installation))} }`;
  writeFileSync(env.TF_CLI_CONFIG_FILE, `provider_installation {\n  ${override}\n}\n`);
  return async (...args) => {
    const program = join(installation, "bin", "tofu");
    const [command = "", ...rest] = args;
    // `tofu state` calls no provider, and has none of these options.
    const options =
      command === "state" ? [] : [`-var=endpoint=${deployment.url}`, "-input=false", "-no-color"];
    const { ok, output } = await run(program, [command, ...options, ...rest], { cwd, env });
    expect(ok, output).toBe(true);
    return output;
  };
}

function providerFolder(installation: string): string {
  const plugins = join(installation, "plugins");
  const paths = readdirSync(plugins, { recursive: true, encoding: "utf8" });
  return dirname(
    join(plugins, paths.find((path) => path.includes("terraform-provider-aws")) ?? ""),
  );
}

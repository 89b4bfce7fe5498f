/** Runs OpenTofu with the configuration of docs/guides/terraform.md. It mostly waits for the provider. */
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { CREDENTIALS, clientEnv, keyFlags } from "./scenario.ts";

const GUIDE = new URL("../../../docs/guides/terraform.md", import.meta.url);

test("OpenTofu creates queues, topics and subscriptions, plans no further change, and destroys them", {
  // A correct run takes seven to nine minutes on a busy machine.
  timeout: 1_200_000,
}, async ({ skip }) => {
  const installation = join(requireTool(TOOLS.openTofu, skip), "env");
  const allow = ["manage", "manage-topics", "subscribe"].map((right) => `${right}:shop-*`);
  const accessKey = { id: CREDENTIALS.accessKeyId, secret: CREDENTIALS.secretAccessKey };
  const key = JSON.stringify({ secret: accessKey.secret, allow });
  const cluster = await startCluster({ nodes: 1, flags: [...keyFlags(key), "--edges", "1"] });
  await using client = createClient({ endpoints: cluster.endpoints, accessKey });
  await client.createQueue("shop-dead.fifo");
  const tofu = createWorkspace(installation, join(cluster.folder, "terraform"), cluster.url(1));

  expect(await tofu("apply", "-auto-approve")).toContain(`:000000000000:user/${accessKey.id}`);
  expect((await client.listSubscriptions()).subscriptions).toMatchObject([
    { topic: "shop-orders", queue: "shop-billing", deadLetterQueue: "shop-failed" },
    { topic: "shop-payments.fifo", queue: "shop-ledger.fifo", deadLetterQueue: "shop-dead.fifo" },
  ]);
  expect(await tofu("plan", "-detailed-exitcode")).toContain("No changes.");
  // The provider waits for minutes after each deletion. Without the queue on which another depends, it waits once.
  await client.deleteQueue("shop-failed");
  expect(await tofu("destroy", "-auto-approve")).toContain("7 destroyed");
  expect((await client.listSubscriptions()).subscriptions).toEqual([]);
});

/** Writes the configuration to `cwd`, and returns a function that runs one command there and expects it to succeed. */
function createWorkspace(
  installation: string,
  cwd: string,
  endpoint: string,
): (...args: string[]) => Promise<string> {
  cpSync(sourceFolder("sdk/terraform"), cwd, { recursive: true });
  const blocks = [...readFileSync(GUIDE, "utf8").matchAll(/```hcl\n(.*?)```/gs)];
  writeFileSync(join(cwd, "main.tf"), blocks.map(([, block]) => block).join("\n"));
  const env = {
    ...clientEnv(endpoint),
    // If the provider calls any other service, that call must also stay on this machine.
    AWS_ENDPOINT_URL: endpoint,
    TF_CLI_CONFIG_FILE: join(cwd, "tofurc"),
    TF_VAR_endpoint: endpoint,
    // The provider allocates the schemas of all AWS services at each start. Fewer garbage collections save CPU time.
    GOGC: "400",
  };
  // An override needs no `tofu init`, and saves each command from hashing the provider's executable of over 1 GB.
  const override = `dev_overrides { "hashicorp/aws" = ${JSON.stringify(providerFolder(installation))} }`;
  writeFileSync(env.TF_CLI_CONFIG_FILE, `provider_installation {\n  ${override}\n}\n`);
  return async (...args) => {
    const program = join(installation, "bin", "tofu");
    const { ok, output } = await run(program, [...args, "-input=false", "-no-color"], { cwd, env });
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

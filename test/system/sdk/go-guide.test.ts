/** Runs the programs of docs/guides/go.md, which `npm run test:prepare` compiles from the guide's text. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { run } from "../harness/commands.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { clientEnv, startProgram } from "./scenario.ts";

test("the programs of the Go guide deduplicate, receive, handle and dead-letter jobs", async ({
  skip,
}) => {
  const cwd = requireTool(TOOLS.goClient, skip);
  const url = (await startCluster({ nodes: 1 })).url(1);
  const env = { ...clientEnv(url), AWS_ENDPOINT_URL_SQS: url };
  const kqueuey = (...args: string[]) => run([...args, "--endpoint", url]);
  const outputOf = async (name: string): Promise<string> => {
    const program = startProgram([join(cwd, name)], { cwd, env });
    expect(await program.ended(), program.output).toBe(0);
    return program.output;
  };
  await kqueuey("queue", "create", "orders", "--attempts", "5");

  const messageId = await outputOf("send");
  expect(await outputOf("send")).toBe(messageId);
  expect(await outputOf("receive")).toMatch(/^\{"id": 42\} has the fencing token \d+\n$/);

  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const handler = startProgram([join(cwd, "handle"), "-listen", address], { cwd, env });
  const worker = new Program([
    "work",
    "orders",
    "--post",
    `http://${address}/orders`,
    "--endpoint",
    url,
  ]);
  onTestFinished(() => worker.kill());
  for (const body of ["not JSON", '{"id": 43}']) await kqueuey("send", "orders", body);
  await until(
    async () =>
      handler.output.includes("shipping order 43, attempt 1") &&
      (await kqueuey("dlq", "list", "orders", "--json")).stdout.includes(
        "the body is not an order",
      ),
    { what: () => `one handled job and one dead letter; the worker printed:\n${worker.output}` },
  );
});

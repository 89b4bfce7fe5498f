/** Runs the handlers and the clients of docs/guides/python.md. The standalone tests run its outbox example. */
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { run } from "../harness/commands.ts";
import { shareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { writeGuideFiles } from "./guide-files.ts";
import { clientEnv, startProgram } from "./scenario.ts";

const sharedCluster = shareCluster({ nodes: 1 });

test("the guide's HTTP handler returns a result, and gets the job that boto3 sends", async ({
  skip,
}) => {
  const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
  const boto3 = join(requireTool(TOOLS.boto3, skip), "bin", "python");
  const url = (await sharedCluster()).url(1);
  const [port] = await freePorts(1);
  const cwd = writeGuideFiles("python.md", {
    "port=8000": `port=${port}`,
    "http://127.0.0.1:9324": url,
  });
  const handler = startProgram([python, "handler.py"], { cwd, env: {} });
  await expectResult(url, "orders", ["--post", `http://127.0.0.1:${port}/orders`]);

  const send = async (): Promise<string> => {
    const sender = startProgram([boto3, "-W", "ignore", "send.py"], { cwd, env: clientEnv(url) });
    expect(await sender.ended()).toBe(0);
    return sender.output.trim();
  };
  const messageId = await send();
  expect(await send()).toBe(messageId);
  await handler.waitForLine(`order 2, message ${messageId}`);

  const reader = startProgram([python, "result.py", messageId], { cwd, env: {} });
  expect(await reader.ended()).toBe(0);
  expect(reader.output.trim()).toBe('done {"shipped": 2}');
});

test("the guide's script returns a result", async ({ skip }) => {
  const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
  const script = join(writeGuideFiles("python.md", {}), "ship.py");
  await expectResult((await sharedCluster()).url(1), "scripted", ["--", python, script]);
});

/** Starts a worker on a new queue, and expects the result that the guide shows for its first job. */
async function expectResult(url: string, queue: string, handler: readonly string[]): Promise<void> {
  const target = [queue, "--endpoint", url];
  await run(["queue", "create", ...target]);
  const worker = new Program(["work", ...target, ...handler]);
  onTestFailed(() => console.log(worker.output));
  onTestFinished(() => worker.kill());
  const sent = await run(["send", ...target, '{"id": 1}', "--wait", "1m"]);
  expect(sent.stdout.trim()).toBe('{"shipped": 1}');
}

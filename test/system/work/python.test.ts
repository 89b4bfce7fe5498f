/** Runs the HTTP server of docs/guides/python.md behind `kqueuey work`, with a handler that never finishes. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { writeGuideFiles } from "../sdk/guide-files.ts";
import { startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { prepareWork } from "./work-fixture.ts";

const READ_ORDER = "    order = await request.json()\n";
const WAIT_FOREVER = `    import asyncio
    print("job started", flush=True)
    try:
        await asyncio.Event().wait()
    finally:
        print("job stopped", flush=True)
`;

test("the Python guide's server stops a job that a shutdown interrupts or that is cancelled", async ({
  skip,
}) => {
  const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
  const { queue, work } = await prepareWork(await startCluster({ nodes: 1 }));
  const [port] = await freePorts(1);
  const cwd = writeGuideFiles("python.md", {
    "port=8000": `port=${port}`,
    [READ_ORDER]: READ_ORDER + WAIT_FOREVER,
  });
  const server = startProgram([python, "handler.py"], { cwd, env: {} });
  const events = (): string[] => server.output.match(/(?<=^job )\w+/gm) ?? [];
  const awaitEvents = (count: number, what: string) =>
    until(() => events().length >= count, { what });
  const flags = ["--post", `http://127.0.0.1:${port}/orders`, "--stop-timeout", "1s"];

  const { messageId } = await queue.send('{"id": 1}');
  const first = await work(flags);
  await awaitEvents(1, "the job to start");
  first.signal("SIGTERM");
  await awaitEvents(2, "the interrupted job to stop");
  await work(flags);
  await awaitEvents(3, "the job to start again");
  await queue.cancel(messageId, { running: true });
  await awaitEvents(4, "the cancelled job to stop");
  expect(events()).toEqual(["started", "stopped", "started", "stopped"]);
});

/** Runs one aiohttp process behind one `kqueuey work --post`. */
import { createClient } from "@kqueuey/client";
import { Program } from "../../../test/system/harness/node-process.ts";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { TOOLS } from "../../../test/system/tools/catalogue.ts";
import { type RunningSystem, startServer, stopServer, waitForListener } from "../systems/system.ts";
import { installPython, type ProcessOptions, type Stack } from "./stack.ts";

const QUEUE = "bench";
/** The same as in the workload `jobs`. */
const CONCURRENCY = 50;

/** Creates the queue, and starts the handler and the worker. */
export async function startKqueueyStack(
  running: RunningSystem,
  options: ProcessOptions,
): Promise<Stack> {
  const python = await installPython(TOOLS.pythonApp);
  const endpoints = running.target.addresses;
  const client = createClient({ endpoints, name: "bench", timeoutMs: 60_000 });
  await client.createQueue(QUEUE);
  const [port = 0] = await freePorts(1);
  const handler = startServer(python, ["-m", "handler", String(port)], options);
  await waitForListener("the Python handler", { child: handler, port, log: options.log });
  const worker = new Program([
    ...["work", QUEUE, "--post", `http://127.0.0.1:${port}/`],
    ...["--concurrency", String(CONCURRENCY), "--endpoint", endpoints.join(",")],
  ]);
  return {
    workerPids: [worker.pid, handler.pid ?? 0],
    send: async (texts) => {
      await client.queue(QUEUE).sendBatch(texts.map((text) => JSON.stringify({ text })));
    },
    unacknowledged: async () => {
      if (!worker.running) throw new Error(`kqueuey work exited:\n${worker.output}`);
      const { available, inFlight, delayed } = await client.describeQueue(QUEUE);
      return available + inFlight + delayed;
    },
    stop: async () => {
      await Promise.all([worker.kill(), stopServer(handler, "SIGKILL"), client.close()]);
    },
  };
}

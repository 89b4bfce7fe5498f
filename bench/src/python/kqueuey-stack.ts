/** Runs one aiohttp process behind one `kqueuey work --post`. */
import { createClient } from "@kqueuey/client";
import { Program } from "../../../test/system/harness/node-process.ts";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { TOOLS } from "../../../test/system/tools/catalogue.ts";
import { type RunningSystem, startServer, stopServer, waitForListener } from "../systems/system.ts";
import { installPython, type ProcessOptions, type Stack } from "./stack.ts";

interface WorkerOptions {
  readonly queue: string;
  /** The Python module, and the arguments that follow the port. */
  readonly handler: readonly [string, ...string[]];
  readonly flags: readonly string[];
}

/** Creates the queue, and starts the handler and the worker. */
export async function startKqueueyStack(
  running: RunningSystem,
  options: ProcessOptions,
  { queue, handler: [module, ...args], flags }: WorkerOptions,
): Promise<Stack> {
  const python = await installPython(TOOLS.pythonApp);
  const endpoints = running.target.addresses;
  const client = createClient({ endpoints, name: "bench", timeoutMs: 60_000 });
  await client.createQueue(queue);
  const [port = 0] = await freePorts(1);
  const handler = startServer(python, ["-m", module, String(port), ...args], options);
  await waitForListener("the Python handler", { child: handler, port, log: options.log });
  const worker = new Program([
    ...["work", queue, "--post", `http://127.0.0.1:${port}/`],
    ...[...flags, "--endpoint", endpoints.join(",")],
  ]);
  return {
    workerPids: [worker.pid, handler.pid ?? 0],
    send: async (texts) => {
      await client.queue(queue).sendBatch(texts.map((text) => JSON.stringify({ text })));
    },
    unacknowledged: async () => {
      if (!worker.running) throw new Error(`kqueuey work exited:\n${worker.output}`);
      const { available, inFlight, delayed } = await client.describeQueue(queue);
      return available + inFlight + delayed;
    },
    stop: async () => {
      await Promise.all([worker.kill(), stopServer(handler, "SIGKILL"), client.close()]);
    },
  };
}

/** Controls `application-process.ts`, which is a separate process because it must run in the site's network. */
import { once } from "node:events";
import { listAt } from "../harness/rpc.ts";
import type { Site } from "./site.ts";

/** The running application. It ends with its site. */
export interface Application {
  /** Waits until every queue has made progress, and returns all violations and failed sends so far. */
  progress(): Promise<readonly unknown[]>;
  /** Ends the job workload, checks every job, and returns all violations and failed sends. */
  drainJobs(): Promise<readonly unknown[]>;
  /** Sends more numbered messages, receives all, and returns the times at which the missing ones were confirmed. */
  drainBacklog(): Promise<readonly number[]>;
}

/** Creates the application's queues, and starts its senders and workers. */
export async function startApplication(site: Site): Promise<Application> {
  const child = site.fork("application-process.ts");
  const exited = new AbortController();
  child.once("exit", (code) => exited.abort(new Error(`the application exited with ${code}`)));
  const ask = async (command: string): Promise<readonly unknown[]> => {
    exited.signal.throwIfAborted();
    child.send(command);
    const [response] = await once(child, "message", { signal: exited.signal });
    return listAt(response, "result");
  };
  await ask("start");
  return {
    progress: () => ask("progress"),
    drainJobs: () => ask("drainJobs"),
    drainBacklog: async () => (await ask("drainBacklog")).map(Number),
  };
}

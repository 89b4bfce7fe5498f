/** Finds a node's edge processes, reads its metrics, and opens connections that stay with one edge. */
import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startedEdges } from "../harness/log-events.ts";
import { until } from "../harness/until.ts";

/** An access key and its secret. */
export interface AccessKey {
  readonly id: string;
  readonly secret: string;
}

/** Returns whether a process exists. */
export function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Waits until `count` of the edges that node `id` has logged are alive, and returns their process ids. */
export function edgesOf(cluster: Cluster, id: number, count: number): Promise<readonly number[]> {
  return until(
    () => {
      const pids = startedEdges(cluster, id).filter(isAlive);
      return pids.length === count && pids;
    },
    { what: `${count} edges of node ${id}` },
  );
}

/** Pauses an edge, and returns the function that resumes it. The end of the test also resumes it. */
export function pauseEdge(pid: number): () => void {
  const resume = (): void => {
    if (isAlive(pid)) process.kill(pid, "SIGCONT");
  };
  onTestFinished(resume);
  process.kill(pid, "SIGSTOP");
  return resume;
}

/** Returns the sum of the series of a node's metrics whose lines start with `prefix`. */
export async function metric(url: string, prefix: string, key?: AccessKey): Promise<number> {
  const connection = new Connection(url, key);
  const { body } = await connection.request("/metrics").finally(() => connection.close());
  const lines = body.split("\n").filter((line) => line.startsWith(prefix));
  if (lines.length === 0) throw new Error(`no metric starts with ${prefix}: ${body.slice(0, 200)}`);
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
}

/** One keep-alive connection. A node passes consecutive connections to different edges. */
export class Connection {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 });
  readonly #url: string;
  readonly #key: AccessKey | undefined;

  constructor(url: string, key?: AccessKey) {
    this.#url = url;
    this.#key = key;
    onTestFinished(() => this.close());
  }

  /** Calls a method of the native API's queue service. */
  call(method: string, input: unknown): ReturnType<Connection["request"]> {
    return this.request(`/kqueuey.v1.QueueService/${method}`, input);
  }

  /** Posts `input` as JSON, or makes a GET request without it. */
  request(
    path: string,
    input?: unknown,
  ): Promise<{ readonly status: number; readonly body: string }> {
    const key = this.#key;
    const headers = {
      "content-type": "application/json",
      ...(key && { authorization: `Bearer ${key.id}:${key.secret}` }),
    };
    const options = { agent: this.#agent, method: input === undefined ? "GET" : "POST", headers };
    return new Promise((resolve, reject) => {
      request(this.#url + path, options, (response) => {
        text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
      })
        .on("error", reject)
        .end(JSON.stringify(input));
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Observes a KQueuey node as an orchestrator and a metrics collector do, but more often. */
import { Agent, get } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";

const HEALTH = { intervalMs: 1_000, timeoutMs: 3_000 };
const SCRAPE = { intervalMs: 250, timeoutMs: 30_000 };

/** Checks a node's health and reads its metrics until `stop`. The counters then keep their values. */
export class NodeMonitor {
  healthChecks = 0;
  failedHealthChecks = 0;
  /** The waiting receives at the last scrape, or 0 if that scrape failed. */
  polls = 0;
  /** Scrapes keep one connection, so that they also work at a node that accepts no more. */
  readonly #agent = new Agent({ keepAlive: true });
  #isStopped = false;

  constructor(url: string) {
    void this.#checkHealth(`${url}/healthz`);
    void this.#scrape(`${url}/metrics`);
  }

  stop(): void {
    this.#isStopped = true;
    this.polls = 0;
    this.#agent.destroy();
  }

  async #checkHealth(url: string): Promise<void> {
    while (!this.#isStopped) {
      const body = await read(url, false, HEALTH.timeoutMs).catch(() => undefined);
      if (this.#isStopped) return;
      this.healthChecks += 1;
      if (body === undefined) this.failedHealthChecks += 1;
      await pause(HEALTH.intervalMs);
    }
  }

  async #scrape(url: string): Promise<void> {
    while (!this.#isStopped) {
      const body = await read(url, this.#agent, SCRAPE.timeoutMs).catch(() => "");
      if (this.#isStopped) return;
      this.polls = Number(/^kqueuey_receives_waiting (\d+)/m.exec(body)?.[1] ?? 0);
      await pause(SCRAPE.intervalMs);
    }
  }
}

/** Returns the body of a successful response. Without an agent, the request opens a new connection. */
function read(url: string, agent: Agent | false, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    get(url, { agent, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      if (response.statusCode === 200) resolve(text(response));
      else reject(new Error(`${url} returned status ${response.resume().statusCode}`));
    }).on("error", reject);
  });
}

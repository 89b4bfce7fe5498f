/** Observes a KQueuey node as an orchestrator and a metrics collector do, but more often. */
import { Agent, get } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";

const HEALTH = { intervalMs: 1_000, timeoutMs: 3_000 };
const SCRAPE = { intervalMs: 250, timeoutMs: 30_000 };

/** How often a probe runs, and how long it waits for the response. */
export interface ProbeOptions {
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Requests a URL repeatedly until `stop`, each time on a new connection, as an orchestrator does. */
export class Probe {
  checks = 0;
  failures = 0;
  #isStopped = false;

  constructor(url: string, options: ProbeOptions) {
    void this.#repeat(url, options);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #repeat(url: string, { intervalMs, timeoutMs }: ProbeOptions): Promise<void> {
    while (!this.#isStopped) {
      const body = await read(url, false, timeoutMs).catch(() => undefined);
      if (this.#isStopped) return;
      this.checks += 1;
      if (body === undefined) this.failures += 1;
      await pause(intervalMs);
    }
  }
}

/** Checks a node's health and reads its metrics until `stop`. The counters then keep their values. */
export class NodeMonitor {
  readonly health: Probe;
  /** The waiting receives at the last scrape, or 0 if that scrape failed. */
  polls = 0;
  /** Scrapes keep one connection, so that they also work at a node that accepts no more. */
  readonly #agent = new Agent({ keepAlive: true });
  #isStopped = false;

  constructor(url: string) {
    this.health = new Probe(`${url}/healthz`, HEALTH);
    void this.#scrape(`${url}/metrics`);
  }

  stop(): void {
    this.#isStopped = true;
    this.polls = 0;
    this.health.stop();
    this.#agent.destroy();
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

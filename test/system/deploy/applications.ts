/**
 * The load of the operations test. One application calls the HTTP API and records a history for the checkers. The other
 * uses the client library over its WebSocket, and keeps one client and one worker from start to finish.
 */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { onTestFinished } from "vitest";
import { pauseAfterCall } from "../harness/pacing.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

const SEND_PAUSE_MS = 20;
const BACKLOG_MESSAGES = 500;

/** How the applications reach the cluster, and the existing queue that each one uses. */
export interface ApplicationOptions {
  readonly endpoint: string;
  readonly ca: Buffer;
  readonly accessKey: { readonly id: string; readonly secret: string };
  readonly queues: { readonly http: string; readonly library: string };
}

/** Two applications that each send and process messages. They stop when the current test ends. */
export class Applications {
  readonly #workload: Workload;
  readonly #client: ClusterClient;
  readonly #queue: string;
  /** The bodies that the library's producer has sent, and those that its worker has processed. */
  readonly #sent: string[] = [];
  readonly #processed = new Set<string>();
  readonly #sendFailures: string[] = [];
  #isProducing = false;
  #producer: Promise<void> = Promise.resolve();

  constructor({ endpoint, ca, accessKey, queues }: ApplicationOptions) {
    this.#workload = new Workload({ endpoints: [endpoint], queue: queues.http, ca, accessKey });
    this.#client = createClient({ endpoints: [endpoint], tls: { ca }, accessKey });
    this.#queue = queues.library;
    // The worker reports connection errors while the cluster is down, and then continues.
    this.#client
      .queue(this.#queue)
      .work(({ text }) => void this.#processed.add(text), { onError: () => undefined });
    onTestFinished(async () => {
      this.#isProducing = false;
      const workload = this.#workload;
      await Promise.allSettled([
        workload.stopSenders(),
        workload.stopWorkers(),
        this.#client.close(),
      ]);
    });
  }

  /** Starts the applications, or resumes them after a pause. */
  start(): void {
    this.#workload.startSenders(1);
    this.#workload.startWorkers(2);
    this.#isProducing = true;
    this.#producer = this.#produce();
  }

  /** Waits until both applications have processed more messages. */
  async waitForProgress(): Promise<void> {
    const { history } = this.#workload;
    const [httpGoal, libraryGoal] = [history.tombstonedCount + 200, this.#processed.size + 20];
    await until(() => history.tombstonedCount >= httpGoal && this.#processed.size >= libraryGoal, {
      what: () =>
        `more messages (HTTP ${history.tombstonedCount} of ${httpGoal}, library ${this.#processed.size} of ${libraryGoal})`,
    });
  }

  /** Stops both producers and the HTTP workers, and leaves unprocessed messages in the HTTP application's queue. */
  async pauseWithBacklog(): Promise<void> {
    await this.#stopProducer();
    await this.#workload.stopWorkers();
    await this.#workload.stopSenders();
    await this.#workload.send(BACKLOG_MESSAGES);
  }

  /** Stops the producers, waits until both queues are empty, and describes every violation. */
  async finish(): Promise<string[]> {
    await this.#stopProducer();
    await this.#workload.drain();
    await until(
      async () => {
        const { available, inFlight } = await this.#client.describeQueue(this.#queue);
        return available + inFlight === 0;
      },
      { what: `queue ${this.#queue} to be empty` },
    );
    const lost = this.#sent.filter((body) => !this.#processed.has(body));
    return [
      ...this.#workload.history.violations(),
      ...this.#sendFailures,
      ...lost.map((body) => `the library's worker never received "${body}"`),
    ];
  }

  async #produce(): Promise<void> {
    while (this.#isProducing) {
      const body = `message ${this.#sent.length + this.#sendFailures.length}`;
      const calledAtMs = performance.now();
      try {
        await this.#client.queue(this.#queue).send(body);
        this.#sent.push(body);
      } catch (error) {
        this.#sendFailures.push(`the library failed to send "${body}": ${String(error)}`);
      }
      await pauseAfterCall(calledAtMs, SEND_PAUSE_MS);
    }
  }

  async #stopProducer(): Promise<void> {
    this.#isProducing = false;
    await this.#producer;
  }
}

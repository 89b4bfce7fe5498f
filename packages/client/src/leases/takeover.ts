/**
 * Does, on the renewal thread, what other processes would otherwise wait for while the main thread is blocked. It
 * cancels the workers' open polls, returns the jobs that have not started, and stores the results of finished jobs.
 *
 * A poll is cancelled by repeating its request id without a wait, which also shows what it has already leased. The main
 * thread starts no message of such a poll.
 */
import type { SharedCalls, TakenCall } from "../rpc/shared-calls.ts";
import type { ThreadCalls } from "./thread-calls.ts";
import type { FromThread } from "./thread-messages.ts";

/** The steps that run at once. The other connections stay free for renewals. */
const STEPS_MAX = 2;
const RETRY_MS = 2_000;
/** The longest wait of a poll. A poll of a partitioned queue outlives its repetition, so it is repeated this long. */
const POLL_MS_MAX = 20_000;

/** The jobs of one receive that the thread has taken back. */
export interface UnstartedJobs {
  readonly queue: string;
  readonly handles: readonly string[];
  /** Whether the main thread still holds leases of that receive. */
  isOpen(): boolean;
}

interface TakeoverDeps {
  readonly shared: SharedCalls;
  readonly calls: ThreadCalls;
  nowMs(): number;
  send(message: FromThread): void;
}

/** Resolves to whether it has finished. Otherwise it is repeated later. */
type Step = () => Promise<boolean>;

/** The work that the renewal thread has taken over from the main thread. */
export class Takeover {
  readonly #deps: TakeoverDeps;
  /** The steps that are not running, each with the time from which it may run. */
  readonly #steps = new Map<Step, number>();
  #running = 0;

  constructor(deps: TakeoverDeps) {
    this.#deps = deps;
  }

  /** Takes over the main thread's open calls, and returns its unstarted jobs without counting their deliveries. */
  begin(unstarted: readonly UnstartedJobs[]): void {
    const { shared, calls, nowMs } = this.#deps;
    const endsMs = nowMs() + POLL_MS_MAX;
    const taken = shared.takeAll();
    const add = (step: Step): void => void this.#steps.set(step, 0);
    // The polls come first, because they would lease the returned jobs again.
    for (const poll of taken.filter(({ method }) => method === "Receive")) {
      add(async () => {
        if (!poll.isOpen()) return true;
        const returned = await this.#cancel(poll);
        return returned !== undefined && (returned > 0 || nowMs() > endsMs);
      });
    }
    for (const { queue, handles, isOpen } of unstarted)
      add(async () => !isOpen() || (await this.#release(queue, handles)));
    for (const { method, request, isOpen } of taken.filter(({ method }) => method === "Complete"))
      add(async () => !isOpen() || (await calls.call(method, request)) !== undefined);
  }

  /** Cancels the polls of an exiting process, which would otherwise lease the messages that it releases. */
  async cancelPolls(timeoutMs: number): Promise<void> {
    this.#steps.clear();
    const polls = this.#deps.shared.takeAll().filter(({ method }) => method === "Receive");
    await Promise.all(polls.map((poll) => this.#cancel(poll, timeoutMs)));
  }

  /** Starts the steps that are due. */
  run(): void {
    const nowMs = this.#deps.nowMs();
    for (const [step, atMs] of this.#steps) {
      if (this.#running === STEPS_MAX) return;
      if (atMs > nowMs) continue;
      this.#steps.delete(step);
      this.#running += 1;
      void step().then((hasFinished) => {
        this.#running -= 1;
        if (!hasFinished) this.#steps.set(step, this.#deps.nowMs() + RETRY_MS);
        this.run();
      });
    }
  }

  /** Resolves to the number of returned jobs, or to undefined if a call has failed. */
  async #cancel(poll: TakenCall, timeoutMs?: number): Promise<number | undefined> {
    const request: { queue: string } = JSON.parse(new TextDecoder().decode(poll.request));
    const response = await this.#deps.calls.call("Receive", request, timeoutMs);
    if (response === undefined) return undefined;
    const handles = (response.messages ?? []).map(({ receiptHandle }) => receiptHandle);
    if (handles.length === 0) return 0;
    this.#deps.send({ returned: { queue: request.queue, leases: [] } });
    return (await this.#release(request.queue, handles)) ? handles.length : undefined;
  }

  async #release(queue: string, handles: readonly string[]): Promise<boolean> {
    const entries = handles.map((receiptHandle) => ({ receiptHandle }));
    const request = { queue, entries, notBegun: true, omitSuccesses: true };
    return (await this.#deps.calls.call("Release", request)) !== undefined;
  }
}

/**
 * Runs the real logic of the client's renewal thread in virtual time. The threads of a process have their own event
 * loop, which continues while a handler blocks the main thread, and stops while the whole process is frozen.
 */
import type { PlainResponse } from "@kqueuey/server/testing";
import type { Pulse } from "../../../client/src/async/pulse.ts";
import { StandbyRenewer } from "../../../client/src/leases/standby-renewer.ts";
import type { Post } from "../../../client/src/leases/thread-calls.ts";
import type {
  ThreadHost,
  ThreadLink,
  ThreadStart,
} from "../../../client/src/leases/thread-host.ts";
import type { FromThread, ToThread } from "../../../client/src/leases/thread-messages.ts";
import type { EventLoop } from "./event-loop.ts";
import type { HttpRequest } from "./http-exchange.ts";
import { nodeOf } from "./node-server.ts";

interface SimulatedThreadsDeps {
  readonly mainLoop: EventLoop;
  readonly pulse: Pulse;
  readonly threadLoop: EventLoop;
  nowMs(): number;
  log(text: string): void;
  /** Makes a request whose response arrives on `threadLoop`. */
  request(node: number, request: HttpRequest): Promise<PlainResponse>;
}

const START_MS = 30;
/** How long an exiting process waits for a thread. */
const EXIT_TIMEOUT_MS = 3_000;

/** The renewal threads of one process. */
export class SimulatedThreads implements ThreadHost {
  readonly #deps: SimulatedThreadsDeps;
  readonly #exitHooks = new Set<() => Promise<void>>();

  constructor(deps: SimulatedThreadsDeps) {
    this.#deps = deps;
  }

  sharedMs(): number {
    return this.#deps.nowMs();
  }

  schedule(delayMs: number, run: () => void): () => void {
    return this.#deps.mainLoop.after(delayMs, run);
  }

  onPulse(run: () => void): () => void {
    return this.#deps.pulse.onPulse(run, false);
  }

  start({ memory, authorization, exitCalls }: ThreadStart): ThreadLink {
    const { threadLoop, nowMs, log } = this.#deps;
    const toThread: ToThread[] = [];
    const fromThread: FromThread[] = [];
    let exited: (() => void) | undefined;
    const post = this.#postWith(authorization);
    const renewer = new StandbyRenewer(memory, {
      nowMs,
      post: (...call) =>
        this.#exitHooks.has(onExit)
          ? post(...call)
          : Promise.reject(new Error("the thread has ended")),
      receive: () => toThread.shift(),
      send: ({ failure, ...report }) => {
        // The client would print the failure as a warning of the simulator's own process.
        if (failure !== undefined) log(`could not renew a lease: ${failure}`);
        fromThread.push(report);
      },
      exited: () => exited?.(),
    });
    const run = (): void => {
      renewer.run();
      cancelSleep = threadLoop.after(renewer.sleepMs, run);
    };
    let cancelSleep = threadLoop.after(START_MS, run);
    const onExit = (): Promise<void> =>
      new Promise((resolve) => {
        exited = resolve;
        threadLoop.after(EXIT_TIMEOUT_MS, resolve);
        toThread.push({ exit: exitCalls() });
        renewer.run();
      });
    this.#exitHooks.add(onExit);
    return {
      post: (message) => void toThread.push(message),
      receive: () => fromThread.shift(),
      wake: () => {
        cancelSleep();
        cancelSleep = threadLoop.after(0, run);
      },
      close: () => {
        this.#exitHooks.delete(onExit);
        cancelSleep();
      },
    };
  }

  /** Lets each thread end the leases of its client, as it does when the process exits. */
  async runExitHooks(): Promise<void> {
    for (const hook of this.#exitHooks) await hook();
  }

  #postWith(authorization: string | undefined): Post {
    return async (url, body, timeoutMs) => {
      const timeout = new AbortController();
      this.#deps.threadLoop.after(timeoutMs, () => timeout.abort());
      const response = await this.#deps.request(nodeOf(url), {
        method: "POST",
        path: new URL(url).pathname,
        headers: {
          "content-type": typeof body === "string" ? "application/json" : "application/proto",
          ...(authorization !== undefined && { authorization }),
        },
        body,
        signal: timeout.signal,
      });
      return { status: response.status, text: Buffer.from(response.body).toString() };
    };
  }
}

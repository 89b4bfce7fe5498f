/**
 * The entry point of the thread that renews leases while the main thread is blocked. It runs a `StandbyRenewer` on
 * real sockets.
 *
 * The thread is started from the source text in gen/lease-thread.ts, so that it also works when the client is bundled
 * into one file. That text contains this file and everything that it imports, so those imports must stay small.
 *
 * The thread sleeps between checks and then reads everything that the main thread has reported. Waking it for every
 * receive would take CPU time from a busy worker.
 */
import { type Agent, Agent as HttpAgent, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import * as tls from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { type MessagePort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { StandbyRenewer } from "./standby-renewer.ts";
import type { Post } from "./thread-calls.ts";
import { type ThreadMemory, type ToThread, WAKE } from "./thread-messages.ts";

/**
 * The interval between checks while a request is in flight. The thread then waits on a timer and does not block,
 * because the event loop must run to receive the response.
 */
const BUSY_INTERVAL_MS = 10;

/** The `workerData` of the thread. */
export interface ThreadData {
  readonly port: MessagePort;
  readonly memory: ThreadMemory;
  /** An Int32 that this thread sets to 1, with a notification, when the exiting process may end. */
  readonly exitFlag: SharedArrayBuffer;
  /** An Int32 that the main thread sets to a value of `WAKE`, with a notification, to wake this thread immediately. */
  readonly wakeFlag: SharedArrayBuffer;
  /** The value of the HTTP `Authorization` header. */
  readonly authorization: string | undefined;
  /** The client's own trusted CAs, in PEM format. */
  readonly ca: string | undefined;
  /** The main thread's `tls.getCACertificates()`. A new thread does not inherit changes to that list. */
  readonly defaultCas: unknown;
  /** The main thread's time just before it created this thread. */
  readonly createdMs: number;
  /** The main thread's `performance.timeOrigin`. */
  readonly timeOrigin: number;
}

const { port, authorization, ...shared }: ThreadData = workerData;
const wakeFlag = new Int32Array(shared.wakeFlag);
const agents: Record<string, Agent> = {
  "http:": new HttpAgent({ keepAlive: true, maxSockets: 4 }),
  "https:": new HttpsAgent({ keepAlive: true, maxSockets: 4, ...trustOptions() }),
};
/**
 * How far the main thread's `process.hrtime` is ahead of this thread's. Node.js has one clock for all threads, but Bun
 * and Deno start each thread's clock at zero. The value is a lower bound that the main thread's messages improve, so
 * this thread never reports that a lease lasts longer than it does.
 */
let clockOffsetMs = initialClockOffsetMs();
const renewer = new StandbyRenewer(shared.memory, {
  nowMs: () => ownClockMs() + clockOffsetMs,
  post,
  receive: () => {
    const received: { message: ToThread } | undefined = receiveMessageOnPort(port);
    clockOffsetMs = Math.max(clockOffsetMs, (received?.message.sentMs ?? 0) - ownClockMs());
    return received?.message;
  },
  send: (message) => port.postMessage(message),
  exited: () => {
    const flag = new Int32Array(shared.exitFlag);
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
  },
});

runLoop();

/** Returns the TLS options with which this thread trusts the same CAs as the main thread. */
function trustOptions(): tls.ConnectionOptions {
  const { ca, defaultCas } = shared;
  if (ca !== undefined) return { ca, allowPartialTrustChain: true };
  const list: unknown = Reflect.get(tls, "getCACertificates");
  // An unchanged list is not passed on, because it lacks the CAs that `--use-openssl-ca` loads on demand.
  if (
    !Array.isArray(defaultCas) ||
    typeof list !== "function" ||
    isDeepStrictEqual(defaultCas, list())
  )
    return {};
  return { secureContext: tls.createSecureContext({ ca: defaultCas.map(String) }) };
}

function runLoop(): void {
  renewer.run();
  if (renewer.isBusy) {
    setTimeout(runLoop, BUSY_INTERVAL_MS);
    return;
  }
  Atomics.wait(wakeFlag, 0, WAKE.none, renewer.sleepMs);
  Atomics.compareExchange(wakeFlag, 0, WAKE.once, WAKE.none);
  // Let the event loop notice connections that were closed during the sleep.
  setImmediate(runLoop);
}

/** A clock that starts with this thread had not started at `createdMs`, so the thread's startup time is not lost. */
function initialClockOffsetMs(): number {
  if (!("bun" in process.versions || "deno" in process.versions)) return 0;
  // A shared clock would be ahead of a `performance.now()` that starts with this thread.
  const hasOwnClock =
    performance.timeOrigin !== shared.timeOrigin && ownClockMs() <= performance.now() + 1;
  return hasOwnClock ? shared.createdMs : 0;
}

function ownClockMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

function post(url: string, body: string | Uint8Array, timeoutMs: number): ReturnType<Post> {
  const { protocol } = new URL(url);
  const request = protocol === "https:" ? httpsRequest : httpRequest;
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const fail = (error: Error): void =>
      reject(signal.aborted ? new Error(`the request timed out after ${timeoutMs} ms`) : error);
    const call = request(url, {
      method: "POST",
      agent: agents[protocol],
      headers: {
        "content-type": typeof body === "string" ? "application/json" : "application/proto",
        "content-length": Buffer.byteLength(body),
        // A node serves this agent even when the access key has reached its connection limit.
        "user-agent": "kqueuey-renewal-thread",
        ...(authorization === undefined ? {} : { authorization }),
      },
      signal,
    });
    call.on("error", fail);
    call.on("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("error", fail);
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() });
      });
    });
    call.end(body);
  });
}

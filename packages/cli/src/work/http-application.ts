/** Runs each job or batch as an HTTP request, and converts the response to its outcome. */
import { unescape as percentDecode } from "node:querystring";
import { DeadLetter, type Message, Postpone } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import { bodyText } from "../render/json.ts";
import {
  type Application,
  type ApplicationOptions,
  type Batch,
  type BatchApplication,
  type BatchResponse,
  JobFailure,
  POSTPONE_MIN_MS,
  Unavailable,
} from "./application.ts";
import { BrokenConnections } from "./broken-connections.ts";
import { HttpBackoff, type PostedJobs } from "./http-backoff.ts";
import { BrokenConnection, HttpEndpoint, type Post, type PostResponse } from "./http-endpoint.ts";
import { appendJobHeaders, LARGE_ATTRIBUTES_ADVICE } from "./job-metadata.ts";
import { type JobOutput, parseResponseBody } from "./job-output.ts";
import type { WorkLog } from "./work-log.ts";

const RETRY_AFTER_DEFAULT_MS = 5_000;
const SPACE = 0x20;
const REASON_BYTES_MAX = 1_000;
/** Common HTTP servers refuse a request that has more than 8 KiB of headers, of which the others need a part. */
const SAFE_ATTRIBUTES_BYTES_MAX = 4_096;
/** The statuses with which servers and proxies refuse large headers. */
const HEADER_REFUSALS: ReadonlySet<number> = new Set([400, 413, 431, 494, 502]);

interface HttpOptions extends ApplicationOptions {
  /** The user's headers, by name in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly log: WorkLog;
}

/** A response with an error status. Lambda's runtime emulator describes the error in the body. */
class StatusFailure extends JobFailure {
  readonly status: number;
  readonly body: Buffer;

  constructor(status: number, detail: string, body: Buffer) {
    super(`HTTP ${status}`, detail);
    this.status = status;
    this.body = body;
  }
}

/** The application of `kqueuey work QUEUE --post URL`. */
export class HttpApplication implements Application, BatchApplication {
  readonly name: string;
  readonly crashes: BrokenConnections;
  readonly #endpoint: HttpEndpoint;
  readonly #headers: readonly string[];
  readonly #hasContentType: boolean;
  readonly #backoff: HttpBackoff;

  constructor(url: URL, { headers, jobTimeoutMs, stopping, log }: HttpOptions) {
    this.name = `${url.origin}${url.pathname}`;
    this.#endpoint = new HttpEndpoint(url, jobTimeoutMs);
    this.crashes = new BrokenConnections(this.#endpoint, stopping, log);
    this.#backoff = new HttpBackoff(log, () => performance.now());
    this.#hasContentType = "content-type" in headers;
    const login = percentDecode(`${url.username}:${url.password}`);
    this.#headers = Object.entries({
      host: url.host,
      ...(login === ":" ? {} : { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
      ...headers,
    }).flat();
  }

  async check(): Promise<string | undefined> {
    const problem = this.#backoff.pauseReason ?? (await this.#endpoint.probe());
    if (problem === undefined) this.crashes.forgetProbe();
    return problem;
  }

  async run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined> {
    const { body } = message;
    const headers = [...this.#headers, "Content-Length", `${body.length}`];
    if (!this.#hasContentType) headers.push("Content-Type", contentTypeOf(body));
    const attributeBytes = appendJobHeaders(headers, message);
    const post = { headers, body, signal };
    const response = await (attributeBytes > SAFE_ATTRIBUTES_BYTES_MAX
      ? this.#postLargeHeaders(message, post, attributeBytes)
      : this.#post([message], post));
    return parseResponseBody(response.body);
  }

  async runBatch({ queue, messages, body }: Batch, signal: AbortSignal): Promise<BatchResponse> {
    const headers = [...this.#headers, "Content-Length", `${body.length}`, "KQueuey-Queue", queue];
    if (!this.#hasContentType) headers.push("Content-Type", "application/json");
    const response = await this.#post(messages, { headers, body, signal });
    return { body: response.body, headers: response.head.headers };
  }

  close(): void {
    this.#endpoint.close();
  }

  /** Some servers refuse large headers by closing the connection, so that is an ordinary failure and not a crash. */
  async #postLargeHeaders(
    message: Message,
    post: Post,
    attributeBytes: number,
  ): Promise<PostResponse> {
    try {
      return await this.#checked(jobsOf([message]), () => this.#endpoint.post(post, "fresh"));
    } catch (error) {
      const isRefusal = error instanceof StatusFailure && HEADER_REFUSALS.has(error.status);
      if (!isRefusal && !(error instanceof BrokenConnection)) throw error;
      if (!isRefusal) this.crashes.throwIfStopping();
      // The advice comes first, because the stored reason is truncated.
      const advice = `if the server refuses ${attributeBytes} bytes of attributes in a header, ${LARGE_ATTRIBUTES_ADVICE}`;
      throw new JobFailure(`${error.name} (${advice})`, error.message);
    }
  }

  #post(messages: readonly Message[], post: Post): Promise<PostResponse> {
    const ids = messages.map(({ id }) => id);
    return this.#checked(jobsOf(messages), () => this.crashes.post(ids, post));
  }

  /** Sends the request of these jobs. Resolves only to a response that reports success. */
  async #checked(jobs: PostedJobs, send: () => Promise<PostResponse>): Promise<PostResponse> {
    const { pauseReason } = this.#backoff;
    if (pauseReason !== undefined) throw new Unavailable(pauseReason);
    const response = await send();
    const error = errorOf(response);
    if (error instanceof Postpone) {
      const { delayMs } = error;
      const status = response.head.statusCode ?? 0;
      const holdGroupMs = this.#backoff.recordPostponed(jobs, status, delayMs);
      throw holdGroupMs === undefined ? error : new Postpone({ delayMs, holdGroupMs });
    }
    this.#backoff.recordAccepted(jobs);
    if (error !== undefined) throw error;
    return response;
  }
}

function jobsOf(messages: readonly Message[]): PostedJobs {
  const groupId = messages[0]?.groupId;
  const isOneGroup = messages.every((message) => message.groupId === groupId);
  return { count: messages.length, groupId: isOneGroup ? groupId : undefined };
}

/** Messages have no content type, but web frameworks parse a JSON body only if the request declares it. */
function contentTypeOf(body: Uint8Array): string {
  const first = String.fromCharCode(body.find((byte) => byte > SPACE) ?? 0);
  const isJson = (first === "{" || first === "[") && isValidJson(bodyText(body) ?? "");
  return isJson ? "application/json" : "application/octet-stream";
}

function isValidJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function errorOf({ head, body }: PostResponse): Error | undefined {
  const { statusCode: status = 0, headers } = head;
  const reason = headers["kqueuey-dead-letter"];
  if (reason !== undefined)
    return new DeadLetter(percentDecode(String(reason)) || `HTTP ${status}`);
  if (status >= 200 && status < 300) return undefined;
  if (status === 429 || status === 503)
    return new Postpone({ delayMs: retryAfterMs(headers["retry-after"] ?? "", Date.now()) });
  const detail =
    status < 400 && headers.location !== undefined
      ? `the worker does not follow the redirect to ${headers.location}`
      : body.toString("utf8", 0, REASON_BYTES_MAX).trim();
  return new StatusFailure(status, detail, body);
}

/** Converts a `Retry-After` header, which is a number of seconds or an HTTP date, to a delay within the limits. */
export function retryAfterMs(header: string, nowMs: number): number {
  const untilDateMs = header.endsWith(" GMT") ? Date.parse(header) - nowMs : Number.NaN;
  const ms = /^\d+(\.\d+)?$/.test(header) ? Number(header) * 1_000 : untilDateMs;
  if (Number.isNaN(ms)) return RETRY_AFTER_DEFAULT_MS;
  return Math.min(Math.max(ms, POSTPONE_MIN_MS), JOB_LIMITS.retryDelayMs.max);
}

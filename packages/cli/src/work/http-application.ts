/** Runs each job as an HTTP request, and converts the response to the job's outcome. */
import { unescape as percentDecode } from "node:querystring";
import { DeadLetter, type Message, Postpone } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import { bodyText } from "../render/json.ts";
import {
  type Application,
  type ApplicationOptions,
  JobFailure,
  Unavailable,
} from "./application.ts";
import { HttpEndpoint, type PostResponse } from "./http-endpoint.ts";
import { appendJobHeaders } from "./job-metadata.ts";
import { type JobOutput, parseResponseBody } from "./job-output.ts";
import { SuspectJobs } from "./suspect-jobs.ts";
import type { WorkLog } from "./work-log.ts";

const RETRY_AFTER_DEFAULT_MS = 5_000;
/** A postponement uses no attempt, so a delay of zero would repeat the job in an endless busy loop. */
const RETRY_AFTER_MIN_MS = 1_000;
/**
 * This many consecutive 503 responses count as an outage. Otherwise the worker would cycle through the whole backlog at
 * full speed for as long as a reverse proxy has no application behind it.
 */
const CONSECUTIVE_503_MAX = 100;
const SPACE = 0x20;
const REASON_BYTES_MAX = 1_000;

interface HttpOptions extends ApplicationOptions {
  /** The user's headers, by name in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly log: WorkLog;
}

/** The application of `kqueuey work QUEUE --post URL`. */
export class HttpApplication implements Application {
  readonly name: string;
  readonly #endpoint: HttpEndpoint;
  readonly #suspects: SuspectJobs;
  readonly #headers: readonly string[];
  readonly #hasContentType: boolean;
  #consecutive503 = 0;

  constructor(url: URL, { headers, jobTimeoutMs, stopping, log }: HttpOptions) {
    this.name = `${url.origin}${url.pathname}`;
    this.#endpoint = new HttpEndpoint(url, jobTimeoutMs);
    this.#suspects = new SuspectJobs(this.#endpoint, stopping, log);
    this.#hasContentType = "content-type" in headers;
    const login = percentDecode(`${url.username}:${url.password}`);
    this.#headers = Object.entries({
      host: url.host,
      ...(login === ":" ? {} : { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
      ...headers,
    }).flat();
  }

  async check(): Promise<string | undefined> {
    const problem = await this.#endpoint.probe();
    if (problem === undefined) this.#suspects.forgetProbe();
    return problem;
  }

  async run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined> {
    if (this.#consecutive503 >= CONSECUTIVE_503_MAX) {
      this.#consecutive503 = 0;
      throw new Unavailable("it responds to every job with HTTP 503");
    }
    const { body } = message;
    const headers = [...this.#headers, "Content-Length", `${body.length}`];
    if (!this.#hasContentType) headers.push("Content-Type", contentTypeOf(body));
    appendJobHeaders(headers, message);
    const response = await this.#suspects.post(message.id, { headers, body, signal });
    this.#consecutive503 = response.head.statusCode === 503 ? this.#consecutive503 + 1 : 0;
    return outcomeOf(response);
  }

  close(): void {
    this.#endpoint.close();
  }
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

function outcomeOf({ head, body }: PostResponse): JobOutput | undefined {
  const { statusCode: status = 0, headers } = head;
  const reason = headers["kqueuey-dead-letter"];
  if (reason !== undefined) throw new DeadLetter(percentDecode(String(reason)) || `HTTP ${status}`);
  if (status >= 200 && status < 300) return body.length === 0 ? undefined : parseResponseBody(body);
  if (status === 429 || status === 503)
    throw new Postpone({ delayMs: retryAfterMs(headers["retry-after"] ?? "", Date.now()) });
  const detail =
    status < 400 && headers.location !== undefined
      ? `the worker does not follow the redirect to ${headers.location}`
      : body.toString("utf8", 0, REASON_BYTES_MAX).trim();
  throw new JobFailure(`HTTP ${status}`, detail);
}

/** Converts a `Retry-After` header, which is a number of seconds or an HTTP date, to a delay within the limits. */
export function retryAfterMs(header: string, nowMs: number): number {
  const untilDateMs = header.endsWith(" GMT") ? Date.parse(header) - nowMs : Number.NaN;
  const ms = /^\d+(\.\d+)?$/.test(header) ? Number(header) * 1_000 : untilDateMs;
  if (Number.isNaN(ms)) return RETRY_AFTER_DEFAULT_MS;
  return Math.min(Math.max(ms, RETRY_AFTER_MIN_MS), JOB_LIMITS.retryDelayMs.max);
}

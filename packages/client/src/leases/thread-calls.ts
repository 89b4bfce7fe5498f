/** Makes the renewal thread's calls to the cluster, over HTTP and with failover between the nodes. */

/** Posts JSON text or protobuf bytes. It rejects if no response arrives in time. */
export type Post = (
  url: string,
  body: string | Uint8Array,
  timeoutMs: number,
) => Promise<{ readonly status: number; readonly text: string }>;

/** The fields of JSON responses that the thread reads. */
export interface ThreadResponse {
  /** The results that were not plain successes. The JSON encoding omits an index of 0. */
  readonly results?: readonly { readonly index?: number; readonly outcome?: string }[];
  readonly messages?: readonly { readonly receiptHandle: string }[];
}

type Method = "Extend" | "Release" | "Tombstone" | "Receive" | "Complete" | "ListQueues";

const TIMEOUT_MIN_MS = 250;
const TIMEOUT_MAX_MS = 5_000;

/** The renewal thread's connection to the cluster. */
export class ThreadCalls {
  /** The node URLs in order of preference. */
  urls: readonly string[] = [];
  inFlight = 0;
  /** Why the latest request failed. */
  lastFailure = "";
  readonly #post: Post;

  constructor(post: Post) {
    this.#post = post;
  }

  /** Tries each node in turn, and returns undefined if all fail. A node that fails moves to the end of the list. */
  async call(
    method: Method,
    request: object,
    wantedTimeoutMs: number = TIMEOUT_MAX_MS,
  ): Promise<ThreadResponse | undefined> {
    const timeoutMs = Math.ceil(
      Math.min(TIMEOUT_MAX_MS, Math.max(TIMEOUT_MIN_MS, wantedTimeoutMs)),
    );
    const path = `/kqueuey.v1.${method === "Complete" ? "JobService" : "QueueService"}/${method}`;
    const body = request instanceof Uint8Array ? request : JSON.stringify(request);
    for (const url of this.urls) {
      const response = this.#post(url + path, body, timeoutMs);
      this.inFlight += 1;
      try {
        const { status, text } = await response;
        if (status === 200) return typeof body === "string" ? JSON.parse(text) : {};
        this.lastFailure = `${url}${path}: HTTP ${status}`;
      } catch (error) {
        this.lastFailure = `${url}${path}: ${String(error)}`;
      } finally {
        this.inFlight -= 1;
      }
      this.urls = [...this.urls.filter((other) => other !== url), url];
    }
    return undefined;
  }
}

/** Public types for the test cluster of `@kqueuey/client/testing`. */
import type { ClientOptions, ClusterClient } from "./client-types.ts";
import type { Transport } from "./transport.ts";

/** A cluster of real nodes that runs in this process, from {@link startTestCluster}. */
export interface InProcessCluster extends AsyncDisposable {
  /** Creates a client that uses this cluster and its clock. `stop` closes it. */
  client(options?: Omit<ClientOptions, "endpoints" | "transport">): ClusterClient;
  /** The endpoints to pass to your own `createClient({ endpoints, transport })`. */
  readonly endpoints: readonly string[];
  /** The transport to pass to your own `createClient({ endpoints, transport })`. */
  readonly transport: Transport;
  /** The configuration for an AWS SDK client that needs no network: `new SQSClient(kq.sqs)`, or an `SNSClient`. */
  readonly sqs: SqsClientConfig;
  /** Returns the time on the cluster's clock. */
  now(): Date;
  /**
   * Advances the clock, as in `advance("31s")`. When it resolves, everything that was due has happened in order,
   * including lease expiries, retries and the ends of long polls.
   */
  advance(time: Duration): Promise<void>;
  /**
   * Advances the clock until `condition` is true. Rejects with `DEADLINE_EXCEEDED` if that takes longer than `within`
   * on the cluster's clock. Default: one hour.
   */
  until(condition: () => boolean | Promise<boolean>, within?: Duration): Promise<void>;
  /**
   * Crashes the leader, so that every queue fails over. When this resolves, other nodes lead, the clock has advanced by
   * the length of the election, and the old leader has restarted from its disk. A single-node cluster just restarts.
   */
  killLeader(): Promise<void>;
  /** The last 1,000 faults and restarts, with timestamps from the cluster's clock. Include them in failure messages. */
  readonly history: readonly string[];
  /** Closes the clients that `client` created and stops the cluster. */
  stop(): Promise<void>;
}

/** A number of milliseconds, or a string with a unit: `"500ms"`, `"31s"`, `"5m"`, `"12h"` or `"4d"`. */
export type Duration =
  | number
  | `${number}${"ms" | "s" | "m" | "h" | "d" | "w"}`
  | `${number}${"s" | "m" | "h" | "d" | "w"}${string}${"s" | "m" | "h" | "d"}`;

/** A request as the AWS SDK passes it to a request handler. */
export interface SdkRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | undefined;
  readonly path: string;
  readonly query?: Readonly<Record<string, string | string[] | null>> | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

/** A response as the AWS SDK expects it from a request handler. */
export interface SdkResponse {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
  readonly body: Uint8Array;
}

/** Any abort signal that the AWS SDK accepts. */
export interface SdkSignal {
  readonly aborted: boolean;
}

/** A replacement for the AWS SDK's HTTP request handler. */
export interface SdkRequestHandler {
  handle(
    request: SdkRequest,
    options?: { readonly abortSignal?: SdkSignal },
  ): Promise<{ response: SdkResponse }>;
  updateHttpClientConfig(): void;
  httpHandlerConfigs(): Record<string, never>;
  destroy(): void;
}

/** The configuration to pass to `new SQSClient(…)` or `new SNSClient(…)` of the AWS SDK. */
export interface SqsClientConfig {
  readonly endpoint: string;
  readonly region: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  readonly requestHandler: SdkRequestHandler;
}

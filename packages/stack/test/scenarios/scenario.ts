/** The setting of a scripted test: three simulated nodes, and one application that calls them. */
import { type SQSClient, SQSServiceException } from "@aws-sdk/client-sqs";
import { must, type NodeId } from "@kqueuey/base";
import type { AppProcess } from "../../src/cluster/app-process.ts";
import type { ClusterPlan } from "../../src/cluster/cluster-plan.ts";
import { type StackCluster, type StackOptions, simulate } from "../../src/cluster/stack-cluster.ts";
import { sqsClient } from "../sqs-sdk.ts";

/** The defaults of the AWS SDKs: three attempts, and a short delay unless the response has a retry hint. */
const SDK_ATTEMPTS_MAX = 3;
const RETRY_MS = 50;

/** An HTTP response with its parsed body. */
export interface JsonResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly output: Readonly<Record<string, unknown>>;
}

/** Runs a script in virtual time. Rejects if a node exits, has an internal error or violates a property of Raft. */
export function runScenario(
  script: (scenario: Scenario) => Promise<void>,
  options: StackOptions & Partial<ClusterPlan> = {},
): Promise<void> {
  return simulate({ nodes: 3, ...options }, (stack) => script(new Scenario(stack)));
}

export class Scenario {
  readonly stack: StackCluster;
  readonly sim: StackCluster["sim"];
  readonly app: AppProcess;
  #invocations = 0;

  constructor(stack: StackCluster) {
    this.stack = stack;
    this.sim = stack.sim;
    this.app = stack.spawn("app");
  }

  /** Returns the first result of `probe` that is neither false nor undefined. Throws after a virtual minute. */
  async until<T>(
    what: string,
    probe: () => T | false | undefined | Promise<T | false | undefined>,
  ): Promise<T> {
    let found: T | undefined;
    await this.stack.until(async () => {
      const result = await probe();
      if (result !== false) found = result;
      return found !== undefined;
    });
    if (found === undefined) throw new Error(`timed out waiting for ${what}`);
    return found;
  }

  /** Waits until all nodes are ready and agree on the leader of every group. */
  async untilHealthy(): Promise<void> {
    await this.until("all nodes to be ready", () => this.stack.isCalm);
  }

  /** Waits until a queue has a leader other than `except`. */
  leaderOf(queue: string, except?: NodeId): Promise<NodeId> {
    return this.until(`a leader of ${queue}`, () => {
      const leader = this.stack.leaderOf(queue);
      return leader !== except && leader;
    });
  }

  otherThan(node: NodeId | undefined): NodeId {
    return must(
      this.sim.ids.find((id) => id !== node),
      "another node",
    );
  }

  /** Makes one call of the native API in JSON, without the client's retries and routing. */
  call(
    node: number,
    method: string,
    input: object,
    service = "QueueService",
  ): Promise<JsonResponse> {
    const headers = { "content-type": "application/json" };
    return this.#post(node, `/kqueuey.v1.${service}/${method}`, headers, input);
  }

  /** Makes one SQS call. A call with the invocation id of an earlier one is a retry. */
  callSqs(node: number, action: string, input: object, id?: string): Promise<JsonResponse> {
    const headers = {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": `AmazonSQS.${action}`,
      "x-amzn-query-mode": "true",
      ...(id !== undefined && { "amz-sdk-invocation-id": id }),
    };
    return this.#post(node, "/", headers, input);
  }

  retryWhileUnavailable(call: () => Promise<JsonResponse>): Promise<JsonResponse> {
    return this.until("a response other than 503", async () => {
      const response = await call();
      return response.status !== 503 && response;
    });
  }

  newInvocationId(): string {
    return `00000000-0000-4000-8000-${String(++this.#invocations).padStart(12, "0")}`;
  }

  /** Creates a client of the AWS SDK. The SDK's own retries would wait in real time and have random invocation ids. */
  sdk(node: number): SQSClient {
    const client = sqsClient(this.app, node);
    client.middlewareStack.add(
      (next) => async (args) => {
        const { headers } = Object(args.request);
        headers["amz-sdk-invocation-id"] = this.newInvocationId();
        for (let attempt = 1; attempt < SDK_ATTEMPTS_MAX; attempt++) {
          try {
            return await next(args);
          } catch (error) {
            if (!(error instanceof SQSServiceException && error.$metadata.httpStatusCode === 503))
              throw error;
            await this.app.sleep(Number(error.$response?.headers["x-amz-retry-after"] ?? RETRY_MS));
          }
          headers["amz-sdk-request"] = `attempt=${attempt + 1}; max=${SDK_ATTEMPTS_MAX}`;
        }
        return next(args);
      },
      { step: "finalizeRequest", priority: "low" },
    );
    return client;
  }

  async #post(
    node: number,
    path: string,
    headers: Record<string, string>,
    input: object,
  ): Promise<JsonResponse> {
    const response = await this.app.request(node, {
      method: "POST",
      path,
      headers,
      body: JSON.stringify(input),
    });
    return { ...response, output: JSON.parse(Buffer.from(response.body).toString() || "{}") };
  }
}

/** RPC clients for the node that serves this page. */
import { ConnectError, createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import {
  type AccessKey,
  authorizationOf,
  ClusterService,
  InspectService,
  JobService,
  QueueService,
  TopicService,
} from "@kqueuey/contract";
import { createStore, type Store } from "../store.ts";
import { createAccessKeyStore } from "./access-key.ts";
import { problemOf } from "./problem.ts";

/** Whether the node is reachable and whether it requires sign-in. */
export type ConnectionState = "unknown" | "open" | "wants-key" | "unreachable";

/** The access key that the user signed in with. */
export const accessKey: Store<AccessKey | undefined> = createAccessKeyStore();
/** The state of the connection to the node, updated by every call. */
export const connectionState: Store<ConnectionState> = createStore<ConnectionState>("unknown");

/** Whether the node rejected the last access key because it has expired. */
export const hasKeyExpired: Store<boolean> = createStore(false);

const TIMEOUT_MS = 15_000;
/** Call options for streams, which have no deadline. */
export const NO_TIMEOUT = { timeoutMs: 0 };

const authenticate: Interceptor = (next) => async (request) => {
  const key = accessKey.get();
  if (key !== undefined) request.header.set("authorization", authorizationOf(key));
  try {
    const response = await next(request);
    connectionState.set("open");
    return response;
  } catch (error) {
    const isKeyRejected = key !== undefined && problemOf(error).kind === "sign-in";
    // The RPC library drops the reason why a stream was refused, so a unary call asks for it.
    if (isKeyRejected && request.stream) await clusterApi.status({}).catch(() => undefined);
    if (!request.signal.aborted) recordFailure(error);
    // A key that was revoked or mistyped must not stay in the browser's storage.
    if (isKeyRejected && key === accessKey.get()) {
      hasKeyExpired.set(/ expired at |\(expired\)/.test(ConnectError.from(error).rawMessage));
      accessKey.set(undefined);
    }
    throw error;
  }
};

function recordFailure(error: unknown): void {
  const { kind } = problemOf(error);
  if (kind === "sign-in") connectionState.set("wants-key");
  else connectionState.set(kind === "unreachable" ? "unreachable" : "open");
}

const transport = createConnectTransport({
  baseUrl: globalThis.location?.origin ?? "",
  defaultTimeoutMs: TIMEOUT_MS,
  interceptors: [authenticate],
  // Omitting credentials stops the browser from showing its own password dialog on a 401.
  fetch: (input, init) => fetch(input, { ...init, credentials: "omit", cache: "no-store" }),
});

/** The client for queue and message operations. */
export const queueApi = createClient(QueueService, transport);
/** The client for statistics and message inspection. */
export const inspectApi = createClient(InspectService, transport);
/** The client for actions on single messages, results and schedules. */
export const jobApi = createClient(JobService, transport);
/** The client for topics and subscriptions. */
export const topicApi = createClient(TopicService, transport);
/** The client for the cluster status. */
export const clusterApi = createClient(ClusterService, transport);

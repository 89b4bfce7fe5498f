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
import { trackChanges } from "./changes.ts";
import { problemOf } from "./problem.ts";

/** Whether the node is reachable and whether it requires sign-in. */
export type ConnectionState = "unknown" | "open" | "wants-key" | "unreachable";

/** Why a node rejects an access key. */
export type KeyRejection = "expired" | "invalid";

/** The access key that the user signed in with. */
export const accessKey: Store<AccessKey | undefined> = createAccessKeyStore();
/** The state of the connection to the node, updated by every call. */
export const connectionState: Store<ConnectionState> = createStore<ConnectionState>("unknown");

/** Why the node no longer accepts the key that the user was signed in with. */
export const keyRejection: Store<KeyRejection | undefined> = createStore<KeyRejection | undefined>(
  undefined,
);

const TIMEOUT_MS = 15_000;
/** Call options for streams, which have no deadline. */
export const NO_TIMEOUT = { timeoutMs: 0 };

/** Whether any call has succeeded since the page was loaded, so that the page's memory may hold the cluster's data. */
let hasLoadedData = false;

const authenticate: Interceptor = (next) => async (request) => {
  const key = accessKey.get();
  if (key !== undefined) request.header.set("authorization", authorizationOf(key));
  try {
    const response = await next(request);
    hasLoadedData = true;
    recordConnection("open");
    return response;
  } catch (error) {
    const isKeyRejected = key !== undefined && problemOf(error).kind === "sign-in";
    // The RPC library drops the reason why a stream was refused, so a unary call asks for it.
    if (isKeyRejected && request.stream) await clusterApi.status({}).catch(() => undefined);
    if (!request.signal.aborted) recordFailure(error);
    // A key that was revoked must not stay in the browser's storage.
    if (isKeyRejected && key === accessKey.get()) {
      keyRejection.set(rejectionOf(error));
      accessKey.set(undefined);
    }
    throw error;
  }
};

function recordFailure(error: unknown): void {
  const { kind } = problemOf(error);
  if (kind === "sign-in") recordConnection("wants-key");
  else recordConnection(kind === "unreachable" ? "unreachable" : "open");
}

/** Records what a call has shown about the connection. Only `signIn` ends the state "wants-key". */
export function recordConnection(state: ConnectionState): void {
  if (connectionState.get() !== "wants-key") connectionState.set(state);
}

/**
 * Keeps `key` for all later calls, once the node has accepted it. Otherwise rejects with the error of the call. A page
 * that has loaded data with another key, or with none, is reloaded, so that no cache has to know whose data it holds.
 */
export async function signIn(key: AccessKey): Promise<void> {
  const hasOthersData = hasLoadedData;
  keyRejection.set(undefined);
  await clusterApi.status({}, { headers: { authorization: authorizationOf(key) } });
  accessKey.set(key);
  if (hasOthersData) location.reload();
  else connectionState.set("open");
}

/** Returns why the node has rejected an access key, given its error. */
export function rejectionOf(error: unknown): KeyRejection {
  return / expired at |\(expired\)/.test(ConnectError.from(error).rawMessage)
    ? "expired"
    : "invalid";
}

const transport = trackChanges(
  createConnectTransport({
    baseUrl: globalThis.location?.origin ?? "",
    defaultTimeoutMs: TIMEOUT_MS,
    interceptors: [authenticate],
    // Omitting credentials stops the browser from showing its own password dialog on a 401.
    fetch: (input, init) => fetch(input, { ...init, credentials: "omit", cache: "no-store" }),
  }),
);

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

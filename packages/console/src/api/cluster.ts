/** The cluster status, which every page needs. It is streamed once and shared through a React context. */
import type { StatusResponse } from "@kqueuey/contract";
import { createContext, useContext } from "react";
import { clusterApi, NO_TIMEOUT } from "./clients.ts";
import { type Live, useStream } from "./live.ts";

const NOT_LOADED: Live<StatusResponse> = {
  value: undefined,
  problem: undefined,
  isStale: false,
  refresh: () => undefined,
};

/** Provides the cluster status to all pages. */
export const ClusterContext = createContext<Live<StatusResponse>>(NOT_LOADED);

/** Returns the shared cluster status. */
export function useCluster(): Live<StatusResponse> {
  return useContext(ClusterContext);
}

/** Subscribes to the cluster status. Only the root component calls this. */
export function useClusterStatus(): Live<StatusResponse> {
  return useStream(watchStatus, identity);
}

function watchStatus(signal: AbortSignal): AsyncIterable<StatusResponse> {
  return clusterApi.watchStatus({}, { signal, ...NO_TIMEOUT });
}

function identity(status: StatusResponse): StatusResponse {
  return status;
}

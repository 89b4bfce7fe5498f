/** Lets the rules that the console shares with the client and the command line read from this page's node. */
import { ConnectError } from "@connectrpc/connect";
import type { ClusterReader } from "@kqueuey/client/shared";
import { ErrorDetailSchema } from "@kqueuey/contract";
import { inspectApi, jobApi, queueApi, topicApi } from "./clients.ts";

/** Returns a reader whose calls end when `signal` is aborted. */
export function readerOf(signal?: AbortSignal): ClusterReader {
  const options = signal === undefined ? {} : { signal };
  return {
    countChildren: (request) => jobApi.countChildren(request, options),
    describeQueue: (request) => queueApi.describeQueue(request, options),
    describeDeadLetters: (request) => inspectApi.describeDeadLetters(request, options),
    listQueues: (request) => queueApi.listQueues(request, options),
    listQueueStats: (request) => inspectApi.listQueueStats(request, options),
    peekMessages: (request) => inspectApi.peekMessages(request, options),
    describeTopic: (request) => topicApi.describeTopic(request, options),
    listSubscriptions: (request) => topicApi.listSubscriptions(request, options),
    codeOf: (error) => ConnectError.from(error).findDetails(ErrorDetailSchema)[0]?.code,
  };
}

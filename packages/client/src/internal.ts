/** What the command line needs besides the public API. The published package does not have this entry point. */
export { readerOf } from "./admin/admin-reader.ts";
export { deadLetterCallsOf, type UnchangedLetter } from "./admin/dead-letter-calls.ts";
export { queueRowOf } from "./admin/inspect.ts";
export { moveTasksOf } from "./admin/move-tasks.ts";
export { getQueueHealth } from "./admin/queue-health.ts";
export { clusterFetch } from "./connections/cluster-fetch.ts";
export type { ClusterFetch } from "./connections/identity-check.ts";
export { cancelCountingDescendants } from "./handles/message-changes.ts";

/**
 * The rules that the console and the command line share with the client. This code also runs in a browser. The
 * published package does not have this entry point.
 */

export {
  describeAttributeLosses,
  describeHistoryChange,
  type StoragePeriods,
} from "./admin/attribute-losses.ts";
export {
  describeChildCounts,
  describeChildState,
  describeFailedChildren,
  describeMissingChildren,
} from "./admin/child-progress.ts";
export { type ClusterReader, readSubscriptions } from "./admin/cluster-reader.ts";
export { groupByReason, type ReasonGroup } from "./admin/failure-reasons.ts";
export { cancelWholeFlow } from "./admin/flow-cancellation.ts";
export { describeLeftMessages, sumLeftMessages } from "./admin/left-messages.ts";
export {
  type Amount,
  describeRemoval,
  describeRetentionChange,
  formatAmount,
  mayDropBacklog,
  type Removal,
} from "./admin/removals.ts";
export {
  type ChildRemoval,
  describeChildrenAmong,
  describeRemovedChildren,
} from "./admin/removed-children.ts";

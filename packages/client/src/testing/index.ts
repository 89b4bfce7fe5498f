/** In-process KQueuey clusters for testing programs that use the client. Start with {@link startTestCluster}. */
export type { Duration } from "./duration.ts";
export { ManualTime } from "./manual-time.ts";
export type {
  SdkRequest,
  SdkRequestHandler,
  SdkResponse,
  SdkSignal,
  SqsClientConfig,
} from "./sqs-config.ts";
export type { LocalCluster, StartTestClusterOptions, TestFaults } from "./start-test-cluster.ts";
export { startTestCluster } from "./start-test-cluster.ts";
export type { TestCluster, TestClusterOptions } from "./test-cluster.ts";
export { createTestCluster } from "./test-cluster.ts";
export type { TestNode, TestRequest, Verdict } from "./test-node.ts";

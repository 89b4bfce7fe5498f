/** In-process KQueuey clusters for testing programs that use the client. Start with {@link startTestCluster}. */
export type {
  Duration,
  InProcessCluster,
  SdkRequest,
  SdkRequestHandler,
  SdkResponse,
  SdkSignal,
  SqsClientConfig,
} from "../api/test-cluster-types.ts";
export { ManualTime } from "./manual-time.ts";
export type { StartTestClusterOptions, TestFaults } from "./start-test-cluster.ts";
export { startTestCluster } from "./start-test-cluster.ts";
export type { TestCluster, TestClusterOptions } from "./test-cluster.ts";
export { createTestCluster } from "./test-cluster.ts";
export type { TestNode, TestRequest, Verdict } from "./test-node.ts";

/** Repeats the tests of the permission table with forwarded calls and with partitioned queues. */
import { describe } from "vitest";
import { testAuthorization } from "./authorization-cases.ts";

describe("on a node without replicas", () => testAuthorization("a node without replicas"));
describe("on a single node, with 3 partitions per queue", () =>
  testAuthorization("a single node", 3));

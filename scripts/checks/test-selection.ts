/**
 * Decides which test files `npm test` runs, and which it leaves to `npm run test:full`. The paths start at the
 * repository root, and one that ends in a slash is a folder.
 */

/** The tests with real processes that `npm test` runs. They need only Node, and the first one kills leaders. */
export const CORE_SYSTEM_TESTS: readonly string[] = [
  "test/system/cluster/crash.test.ts",
  "test/system/client/ensure-queue.test.ts",
  "test/system/harness/",
  "test/system/sqs/aws-sdk.test.ts",
];

/** The tests with real processes or other programs. Apart from the core ones, only the full suite runs them. */
export const EXTENDED_TESTS: readonly string[] = [
  "packages/client/test/effects-once.test.ts",
  "packages/server/test/edges/",
  "test/system/",
];

/** The slow in-process tests, which only the full suite runs. A file that takes over five seconds is a candidate. */
export const CAMPAIGN_TESTS: readonly string[] = [
  // These run many simulations or random programs.
  "packages/client/src/chaos.property.test.ts",
  "packages/client/test/partial-failures/",
  "packages/queue/test/checkpoint.property.test.ts",
  "packages/queue/test/model/",
  "packages/server/src/api/sqs/sqs-api.property.test.ts",
  "packages/server/src/broker/engine-broker.property.test.ts",
  "packages/server/src/broker/fifo-broker.property.test.ts",
  "packages/sim/planted/gate.property.test.ts",
  "packages/sim/src/cluster/cluster.property.test.ts",
  "packages/sim/src/run.property.test.ts",
  "packages/sim/src/traffic/measure.test.ts",
  "packages/sim/test/disks/",
  "packages/sim/test/recovery/",
  "packages/sim/test/requests/",
  "packages/sim/test/storage/",
  "test/fuzz/src/equivalence/campaign.test.ts",
  "test/fuzz/src/equivalence/equivalence.test.ts",
  "test/fuzz/src/equivalence/failures/failure-injector.test.ts",
  "test/fuzz/src/equivalence/planted-bugs.test.ts",
  "test/fuzz/src/equivalence/regressions.test.ts",
  // These repeat their cases on many clusters.
  "packages/cli/src/commands/cluster/members.test.ts",
  "packages/client/src/producer/long-delays.test.ts",
  "packages/client/src/producer/text-ids.test.ts",
  "packages/client/src/producer/keyed-batch.test.ts",
  "packages/client/src/testing/idle-skipper.test.ts",
  "packages/server/src/api/sqs/cluster-conformance.test.ts",
  "packages/queue/test/result-eviction.test.ts",
  "packages/replica/src/partitions/partitioned-topics.test.ts",
  "packages/server/src/backup/groups.test.ts",
  "packages/server/src/backup/schedule-handover.test.ts",
  "packages/server/src/backup/recover-group.test.ts",
  "packages/server/src/broker/schedules/schedule-runs.test.ts",
  "packages/server/src/broker/follow-ups/topic-follow-ups.test.ts",
  "packages/server/src/broker/publish/keyed-publisher.test.ts",
  "packages/server/src/broker/topics/topic-backlogs.test.ts",
  "packages/server/test/auth/authorization.test.ts",
  // These fill a structure to its limit, or measure its memory.
  "packages/queue/test/fair.test.ts",
  "packages/queue/test/fifo.test.ts",
  "packages/queue/test/memory.test.ts",
  "packages/replica/src/receives/waiters.test.ts",
  // These start compilers or other processes, or wait in real time.
  "packages/client/src/snippets.test.ts",
  "packages/client/test/testing-guide.test.ts",
  "packages/server/src/host/directory-lock.test.ts",
  "packages/server/src/transport/transport.test.ts",
  "scripts/flags.test.ts",
];

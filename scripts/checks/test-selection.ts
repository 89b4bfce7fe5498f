/**
 * Decides which command runs each test file. `npm test` runs the files that no list names, and the core system tests.
 * The gate adds the campaigns and the boundary tests, and `npm run test:full` adds the extended tests. The paths start
 * at the repository root, and one that ends in a slash is a folder.
 */

/** The tests with real processes that `npm test` runs. They need only Node, and the first one kills leaders. */
export const CORE_SYSTEM_TESTS: readonly string[] = [
  "test/system/cluster/crash.test.ts",
  "test/system/client/ensure-queue.test.ts",
  "test/system/nemesis/",
  "test/system/sqs/aws-sdk.test.ts",
];

/**
 * The gate's other tests with real processes: one file for each boundary that simulation lacks. The core system tests
 * cover SIGKILL and the AWS SDK. To keep the gate short, a new file must displace another.
 */
export const BOUNDARY_TESTS: readonly string[] = Object.values({
  "graceful shutdown": "test/system/cluster/shutdown.test.ts",
  "TLS and access keys": "test/system/cluster/secure-setup.test.ts",
  "edge processes": "test/system/edges/cluster.test.ts",
  "the renewal thread": "test/system/client/blocking-handler.test.ts",
  "kqueuey work": "test/system/work/command.test.ts",
  "backup and restore": "test/system/cluster/backup.test.ts",
  "stored formats": "test/system/formats/formats.test.ts",
  "a rolling upgrade": "test/system/versions/upgrade.test.ts",
  "earlier clients and commands": "test/system/versions/earlier-callers.test.ts",
  "programs for earlier clients": "test/system/versions/client-api.test.ts",
  "the console": "test/system/console/console.test.ts",
  "the tutorial": "test/system/examples/tutorial.test.ts",
});

/** The tests that only `npm run test:full` runs, unless a list above names them. */
export const EXTENDED_TESTS: readonly string[] = [
  "packages/client/test/effects-once.test.ts",
  "packages/server/test/edges/",
  "test/system/",
  // These files each take about 15 seconds or more.
  "packages/client/src/testing/idle-skipper.test.ts",
  "packages/queue/test/fifo.test.ts",
  "packages/queue/test/result-eviction.test.ts",
  "packages/queue/test/topics.property.test.ts",
  "packages/replica/src/receives/waiters.test.ts",
  "packages/server/src/api/sqs/cluster-conformance.test.ts",
  "packages/server/src/api/sqs/sqs-api.property.test.ts",
  "packages/server/src/backup/recover-group.test.ts",
  "packages/server/src/backup/store-recovery.test.ts",
  "packages/server/src/broker/fifo-broker.property.test.ts",
  "packages/sim/src/cluster/cluster.property.test.ts",
  "packages/sim/test/disks/uneven-disks.test.ts",
  "packages/sim/test/recovery/batch-corruption.test.ts",
  "packages/sim/test/recovery/file-repair.test.ts",
  "packages/sim/test/recovery/lost-state-startup.test.ts",
  "packages/sim/test/recovery/restore.test.ts",
  "packages/sim/test/recovery/scrub.test.ts",
  "packages/sim/test/recovery/stopped-group.test.ts",
  "packages/sim/test/storage/store-snapshot.test.ts",
  "packages/sim/test/storage/store.property.test.ts",
  "packages/sim/test/topic-situations.test.ts",
  "packages/stack/test/partial-failures/partial-failures.test.ts",
  "scripts/flags.test.ts",
  "test/fuzz/src/equivalence/campaign.test.ts",
  "test/fuzz/src/equivalence/planted-bugs.test.ts",
  "test/fuzz/src/equivalence/queue-diagnosis.test.ts",
];

/** The slow in-process tests, which the gate adds to `npm test`. The script tests of these folders stay in `npm test`. */
export const CAMPAIGN_TESTS: readonly string[] = [
  // Most tests in these folders start an in-process cluster or run random programs.
  "packages/cli/src/commands/",
  "packages/client/src/producer/",
  "packages/client/src/topics/",
  "packages/client/src/worker/",
  "packages/client/test/",
  "packages/queue/test/",
  "packages/raft/test/",
  "packages/replica/src/node/",
  "packages/server/src/api/rpc/",
  "packages/server/src/api/sqs/",
  "packages/server/src/backup/",
  "packages/server/src/broker/",
  "packages/server/src/members/",
  "packages/server/src/observe/clock-monitor.test.ts",
  "packages/server/test/",
  "packages/sim/test/",
  "packages/stack/test/",
  "test/fuzz/src/equivalence/",
  // These files each take about three seconds or more.
  "examples/webhooks/src/webhooks.test.ts",
  "packages/cli/src/certificates/certificates.test.ts",
  "packages/cli/src/dev/dev.test.ts",
  "packages/cli/src/every-command.test.ts",
  "packages/cli/src/help.test.ts",
  "packages/cli/src/main.test.ts",
  "packages/cli/src/render/groups.test.ts",
  "packages/cli/src/work/lambda/lease-observer.test.ts",
  "packages/client/src/admin/history.test.ts",
  "packages/client/src/leases/lease-growth.test.ts",
  "packages/client/src/leases/lease-manager.test.ts",
  "packages/client/src/leases/renewal-cost.test.ts",
  "packages/client/src/resource-leaks.test.ts",
  "packages/client/src/rpc/faults.test.ts",
  "packages/client/src/rpc/long-poll-scheduler.test.ts",
  "packages/client/src/rpc/partition-routing.test.ts",
  "packages/client/src/snippets.test.ts",
  "packages/client/src/typed-queue.test.ts",
  "packages/contract/src/wire/hot.property.test.ts",
  "packages/contract/src/wire/wire.test.ts",
  "packages/queue/src/state/order/deadline-index.test.ts",
  "packages/queue/src/views/messages/peek-view.test.ts",
  "packages/raft/src/log.test.ts",
  "packages/replica/src/courier/courier.property.test.ts",
  "packages/replica/src/group/replica.test.ts",
  "packages/replica/src/leader/leader-jobs.test.ts",
  "packages/replica/src/placement/planner.property.test.ts",
  "packages/server/src/api/admin/metrics.test.ts",
  "packages/server/src/auth/guarded-topics.test.ts",
  "packages/server/src/auth/sigv4/authenticator.test.ts",
  "packages/server/src/host/directory-lock.test.ts",
  "packages/server/src/http/listener.test.ts",
  "packages/server/src/http/shutdown.test.ts",
  "packages/server/src/testing/memory-groups.test.ts",
  "packages/server/src/transport/transport.test.ts",
  "packages/sim/src/run.property.test.ts",
  "packages/sim/src/traffic/measure.test.ts",
  "packages/storage/test/snapshot-receiver.test.ts",
  "scripts/layers.test.ts",
];

/**
 * Selects the tests with real processes that run before `npm run test:full`, which runs all others in test/system. The
 * paths start at the repository root, and one that ends in a slash is a folder. The suffix of every other test file
 * decides which command runs it, as CONTRIBUTING.md describes.
 */

/** The only test with real processes that `npm test` runs. It needs no build. */
export const SMOKE_TEST = "test/system/cluster/smoke.test.ts";

/** The tests with real processes that `npm run test:core` runs. They need only Node, and the first one kills leaders. */
export const CORE_SYSTEM_TESTS: readonly string[] = [
  "test/system/cluster/crash.test.ts",
  "test/system/client/bundle.test.ts",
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
  "the console": "test/system/console/console.test.ts",
  "the tutorial": "test/system/examples/tutorial.test.ts",
});

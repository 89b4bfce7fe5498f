/** Lists the test files and folders that `npm test` leaves to `npm run test:full`. */

/** Paths from the repository root. A path that ends in a slash is a folder. */
export const EXTENDED_TESTS: readonly string[] = [
  // These need another program: a browser, a language toolchain, a database, an S3 server or Helm.
  "packages/client/test/effects-once.test.ts",
  "test/system/cluster/backup-contents.test.ts",
  "test/system/console/",
  "test/system/deploy/",
  "test/system/install/",
  "test/system/sdk/boto3.test.ts",
  "test/system/sdk/celery.test.ts",
  "test/system/sdk/go-v2.test.ts",
  "test/system/sdk/java-v2.test.ts",
  "test/system/site/",
  // These are slow, and most need root for network namespaces and disk images.
  "test/system/cli/dev-scale.test.ts",
  "test/system/cluster/backup-groups.test.ts",
  "test/system/cluster/partitions.test.ts",
  "test/system/cluster/recover-group.test.ts",
  "test/system/cluster/scale-out.test.ts",
  "test/system/examples/",
  "test/system/faults/",
  "test/system/lab/",
  "test/system/sqs/repartitioning.test.ts",
  // These run the built program's edge processes.
  "packages/server/test/edges/",
  "test/system/edges/",
  // These build earlier releases from the git history.
  "test/system/versions/",
];

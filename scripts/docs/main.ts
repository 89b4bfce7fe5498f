/**
 * `npm run docs`: rewrites the reference tables in the docs from the tables in the code. With `--check` it only
 * compares, and fails when a page is out of date. The text around a table is written by hand, in the page itself.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { regenerateManual } from "../../packages/cli/src/manual.ts";
import {
  AdminService,
  ClusterService,
  InspectService,
  JobService,
  QueueService,
  TopicService,
} from "../../packages/contract/src/index.ts";
import { SNS_ACTIONS } from "../../packages/server/src/api/sns/actions/registry.ts";
import { ACTION_NAMES } from "../../packages/server/src/api/sqs/actions/registry.ts";
import { BEHAVIOURS } from "../../packages/server/test/sqs/conformance/index.ts";
import { ROOT } from "../bootstrap.mjs";
import { ERROR_TABLES } from "./errors.ts";
import { API_LIMITS_TABLE, JOB_LIMITS_TABLE, QUEUE_LIMITS_TABLE } from "./limits.ts";
import { codeList, table, withSections } from "./markdown.ts";
import { memoryTable } from "./memory.ts";
import { methodList } from "./methods.ts";
import { alertTable, metricTables } from "./metrics.ts";
import { permissionRows } from "./permissions.ts";
import { ATTRIBUTE_NAMES, ATTRIBUTE_VALUES } from "./queue-attributes.ts";
import { SETTINGS_TABLE } from "./settings.ts";

/** A case that links to a section of the page is left out, because that section already describes it. */
const sqsDifferences = table(
  ["Case", "Amazon SQS", "KQueuey"],
  BEHAVIOURS.flatMap(({ action, behaviour, service, ours }) =>
    ours === undefined || `${behaviour} ${ours}`.includes("](#")
      ? []
      : [[`${action}: ${behaviour}`, service, ours]],
  ),
);

const queueAttributes = [
  "## Ranges and defaults",
  table(["Attribute", "Description", "Values", "Default"], ATTRIBUTE_VALUES),
  "## Names in each interface",
  table(["Native API", "SQS API", "Command line", "YAML"], ATTRIBUTE_NAMES),
].join("\n\n");

const nativeMethods = Object.fromEntries(
  [QueueService, JobService, TopicService, InspectService, ClusterService].map((service) => [
    service.name,
    methodList(service),
  ]),
);

const PAGES: Readonly<Record<string, (page: string) => string | Promise<string>>> = {
  "docs/reference/admin.md": withSections({ methods: methodList(AdminService) }),
  "docs/reference/cli.md": regenerateManual,
  "docs/reference/errors.md": withSections({ table: ERROR_TABLES }),
  "docs/reference/native.md": withSections(nativeMethods),
  "docs/reference/queue-attributes.md": withSections({ table: queueAttributes }),
  "docs/reference/sns.md": withSections({ actions: codeList([...SNS_ACTIONS.keys()]) }),
  "docs/reference/sqs.md": withSections({ actions: codeList(ACTION_NAMES), table: sqsDifferences }),
  "docs/reference/config.md": withSections({ table: SETTINGS_TABLE }),
  "docs/reference/limits.md": withSections({
    memory: await memoryTable(),
    apis: API_LIMITS_TABLE,
    queues: QUEUE_LIMITS_TABLE,
    jobs: JOB_LIMITS_TABLE,
  }),
  "docs/reference/metrics.md": withSections({ alerts: alertTable(), table: metricTables() }),
  "docs/reference/permissions.md": withSections({
    table: table(["Calls", "Right", "Policy action"], permissionRows()),
  }),
};

for (const [path, update] of Object.entries(PAGES)) {
  const current = readFileSync(join(ROOT, path), "utf8");
  const updated = await update(current);
  if (updated === current) continue;
  if (process.argv.includes("--check")) {
    console.log(`${path} is out of date; run npm run docs`);
    process.exitCode = 1;
  } else {
    writeFileSync(join(ROOT, path), updated);
    console.log(`updated ${path}`);
  }
}

/**
 * The import rules between packages and between folders. Each rule's comment says what to do instead of the forbidden
 * import. docs/ARCHITECTURE.md describes the layers.
 */

const PURE = "^packages/(base|contract|raft|queue|storage|replica)/src/";
const TEST = "\\.test\\.ts$|/test/|/testing/";
/** The client's testing entry point runs the real engine. Programs that do not import it load no server code. */
const CLIENT_TESTING = "^packages/client/src/testing/";
const STACK_SEAMS =
  "^packages/stack/(src/cluster/app-process|src/cluster/simulated-threads|test/partial-failures/partial-failures\\.extended\\.test)\\.ts$";
const NODE_CORE = { dependencyTypes: ["core"] };

/** A rule that lets a package, or one folder of it, import only the named packages. */
function layer(name, allowed, from = { path: `^packages/${name}/` }) {
  const others = ["base", "contract", "raft", "queue", "storage", "replica", "server", "client"];
  const forbidden = [...others, "cli", "console", "sim", "stack"].filter(
    (other) => other !== name && !allowed.includes(other),
  );
  return {
    name: `${name}-imports-only-lower-layers`,
    comment:
      `packages/${name} may import ${allowed.join(", ") || "no other package"}. ` +
      "Move the code to a lower package, or pass it in through a port.",
    severity: "error",
    from,
    to: { path: `^packages/(${forbidden.join("|")})/` },
  };
}

/**
 * Rules that let each folder import only from the folders listed before it, types included. A folder that is missing
 * from the list may import no other, and no other may import it.
 */
function folderOrder([parent, order]) {
  const folders = order.split(" ");
  const prefix = `^packages/${parent}/`;
  const rule = (from, allowed) => ({
    name: `${parent.replace("/src", "").replaceAll("/", "-")}-folders-import-downward`,
    comment: `The folders of packages/${parent} import only from earlier ones: ${folders.join(", ")}.`,
    severity: "error",
    from: { path: `${prefix}${from}/`, pathNot: TEST },
    to: { path: `${prefix}[^/]+/`, pathNot: `${prefix}(${allowed.join("|")})/` },
  });
  return [
    ...folders.map((folder, index) => rule(folder, folders.slice(0, index + 1))),
    rule(`(?!(?:${folders.join("|")})/)([^/]+)`, ["$1"]),
  ];
}

/** The order of the folders in each package, and in some large folders, lowest first. */
const FOLDERS = {
  "base/src": "testing",
  "contract/src": "gen wire filters",
  "raft/src": "quorum tracker confchange",
  "queue/src": "format state apply views",
  "storage/src": "io wal api bodies checkpoint repair snapshot group node",
  "replica/src":
    "api wire links layout clock proposals dedup membership migration health budgets repair snapshot courier workers receives results history inspect partitions metadata schedules startup apply leader group routing placement recovery backup offline node invariants",
  "server/src":
    "host config transport broker observe members backup http auth api declared edge lifecycle",
  "server/src/broker":
    "messages settings calls status partitions results leases send topics dead-letters message-changes fan-in attributes schedules moves publish queues follow-ups inspect health",
  "client/src":
    "gen api async validation compatibility failures tracing connections rpc admin cluster producer follow-ups consumer leases results schedules topics handles worker",
  "cli/src":
    "args process render contexts errors cluster certificates completion backups dev doctor init move outbox statefulset work commands",
  "sim/src":
    "disk faults history cluster workload auditor checkers ageing outages plans report nemesis shrink traffic campaign",
  "stack/src": "cluster checks workload dead-letters fan-in tenants incidents run",
  "console/src": "text api stats health components attributes messages shell pages",
  "console/src/pages":
    "cluster dead-letters find groups message queues schedules topics workers overview queue",
};

/** @type {import('dependency-cruiser').IConfiguration} */
export default {
  forbidden: [
    {
      name: "deterministic-code-imports-no-node-module",
      comment:
        "Deterministic packages receive I/O, time and randomness through ports. Put the adapter in packages/server/src/host.",
      severity: "error",
      from: { path: PURE, pathNot: TEST },
      to: NODE_CORE,
    },
    {
      name: "only-the-simulator-checks-engine-invariants",
      comment:
        "The checks are too slow for production. Run them through the checker in packages/sim.",
      severity: "error",
      from: { pathNot: "^packages/(sim|replica/src/invariants)/" },
      to: { path: "^packages/replica/(src|dist)/invariants/" },
    },
    {
      name: "raft-and-queue-are-independent",
      comment:
        "Raft does not interpret entries, and the queue does not know how it is replicated. packages/replica joins them.",
      severity: "error",
      from: { path: "^packages/(raft|queue)/" },
      to: { path: "^packages/(raft|queue)/", pathNot: "^packages/$1/" },
    },
    layer("base", []),
    layer("contract", []),
    layer("raft", ["base"]),
    layer("queue", ["base"]),
    layer("storage", ["base", "raft"]),
    layer("replica", ["base", "contract", "raft", "queue", "storage"]),
    layer("server", ["base", "contract", "raft", "queue", "storage", "replica"]),
    layer("client", ["contract"], { path: "^packages/client/", pathNot: CLIENT_TESTING }),
    {
      ...layer("client", ["contract", "server"], { path: CLIENT_TESTING }),
      name: "client-testing-runs-the-server",
    },
    layer("cli", ["client", "contract", "server"]),
    layer("console", ["client", "contract"]),
    layer("sim", ["base", "contract", "raft", "queue", "storage", "replica"]),
    layer("stack", ["base", "contract", "server", "client", "sim"]),
    ...Object.entries(FOLDERS).flatMap(folderOrder),
    {
      name: "folders-import-no-root-file",
      comment:
        "The files in the root of these packages assemble the folders, and so come last in their order.",
      severity: "error",
      from: { path: "^packages/(queue|storage|replica|server|client)/src/[^/]+/", pathNot: TEST },
      to: { path: "^packages/$1/src/[^/]+$" },
    },
    {
      name: "packages-do-not-import-scripts",
      comment: "The scripts build the packages. Pass what a package's build needs as an argument.",
      severity: "error",
      from: {
        path: "^packages/",
        pathNot: "^packages/(sim/planted/command|stack/cost/main)\\.ts$",
      },
      to: { path: "^scripts/" },
    },
    {
      name: "storage-imports-only-types-of-raft",
      comment: "Storage persists Raft records but runs no Raft code. Use `import type`.",
      severity: "error",
      from: { path: "^packages/storage/src/", pathNot: TEST },
      to: { path: "^packages/raft/", dependencyTypesNot: ["type-only"] },
    },
    {
      name: "api-imports-no-sockets",
      comment:
        "An API handler takes a request value and returns a response value. Sockets belong in packages/server/src/http.",
      severity: "error",
      from: { path: "^packages/server/src/api/", pathNot: TEST },
      to: { path: "^(node:)?(net|tls|http|http2|https|fs|fs/promises)$" },
    },
    {
      name: "api-imports-only-types-of-host",
      comment: "An API handler receives the host's adapters as arguments. Use `import type`.",
      severity: "error",
      from: { path: "^packages/server/src/api/", pathNot: TEST },
      to: { path: "^packages/server/src/host/", dependencyTypesNot: ["type-only"] },
    },
    {
      name: "only-host-imports-fs",
      comment: "Access the file system through packages/server/src/host.",
      severity: "error",
      from: {
        path: "^packages/server/src/",
        pathNot: `^packages/server/src/(host|config)/|${TEST}`,
      },
      to: { path: "^(node:)?(fs|fs/promises)$" },
    },
    {
      name: "packages-import-each-other-by-name",
      comment: "Import another package by its name. Whatever its index does not export is private.",
      severity: "error",
      // The stack simulator uses the client's internal seams, which must not become part of its public API.
      from: { path: "^packages/([^/]+)/", pathNot: STACK_SEAMS },
      to: {
        path: "^packages/[^/]+/(src|dist)/",
        pathNot:
          "^packages/($1/|[^/]+/(src|dist)/(index|(testing|campaign|host|invariants)/index|testing/served-node|cluster/admin-client|internal|shared)\\.)",
      },
    },
    {
      name: "system-tests-use-public-interfaces",
      comment:
        "System tests, benchmarks and examples use the published client and the CLI, as a user would. Microbenchmarks, the simulator's history checkers and the job workload are exempt.",
      severity: "error",
      from: { path: "^(test/system|bench|examples)/", pathNot: "^bench/micro/" },
      to: {
        path: "^packages/",
        pathNot: "^packages/(client|contract|sim|stack)/(src|dist)/(testing/|workload/)?index\\.",
      },
    },
    {
      name: "nothing-imports-fuzz",
      comment:
        "The fuzz targets import private parsers of every package, so no other code may import them.",
      severity: "error",
      from: { pathNot: "^test/fuzz/" },
      to: { path: "^test/fuzz/" },
    },
    {
      name: "no-barrels-inside",
      comment:
        "index.ts is for other packages. Inside a package, import the file that declares the symbol.",
      severity: "error",
      from: { path: "^packages/([^/]+)/src/", pathNot: TEST },
      to: { path: "^packages/$1/src/index\\.ts$" },
    },
    {
      name: "no-tests-in-production",
      comment: "Production code must not import tests, fixtures or planted bugs.",
      severity: "error",
      from: { path: "^packages/", pathNot: `^packages/(sim/planted|stack)/|${TEST}` },
      to: { path: TEST, pathNot: "^node_modules/" },
    },
    {
      name: "no-circular",
      comment: "Merge the files, or move what both need into a third file.",
      severity: "error",
      from: {},
      to: { circular: true },
    },
    {
      name: "no-orphans",
      comment: "Nothing imports this file: remove it, or use it.",
      severity: "error",
      from: {
        orphan: true,
        path: "^packages/",
        pathNot: `/bin/|/src/(index|main|[^/]*worker[^/]*)\\.ts$|/src/gen/|${TEST}|\\.d\\.ts$`,
      },
      to: {},
    },
    {
      name: "not-to-dev-dependencies",
      comment: "Production code may import only what its package.json lists under dependencies.",
      severity: "error",
      from: { path: "^packages/[^/]+/src/", pathNot: TEST },
      to: { dependencyTypes: ["npm-dev"], dependencyTypesNot: ["type-only"] },
    },
    {
      name: "resolvable",
      comment:
        "The path is wrong, or the dependency is not installed. Programs that a test installs elsewhere are exempt.",
      severity: "error",
      from: { pathNot: "^test/system/(install/programs/|work/lambda/app\\.mjs$)" },
      to: { couldNotResolve: true },
    },
  ],
  options: {
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.tests.json" },
    doNotFollow: { path: "node_modules" },
    exclude: { path: "(^|/)(dist|bundle|coverage)/" },
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["dev", "import", "default"],
      extensions: [".ts", ".tsx", ".mjs", ".js"],
    },
    skipAnalysisNotInRules: true,
  },
};

/** Installs the release packages as a user would, and loads them with various module systems, compilers and runners. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import {
  afterAll,
  beforeAll,
  describe,
  expect,
  onTestFinished,
  type TestContext,
  test,
} from "vitest";
import { checksumsOf } from "../../../scripts/release/checksums.ts";
import { followTutorial } from "../examples/tutorial-runner.ts";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { requireTool, type Tool } from "../tools/cache.ts";
import { LATEST_NODE, OLDEST_NODE, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { installProject, NODE_MODULES, type Project, ROOT } from "./installed.ts";
import { copyPrograms, deadLinks } from "./readme.ts";

/** Packing bundles the type declarations, which is slow on a busy machine. */
const PACKING_TIMEOUT_MS = 900_000;

let cluster: Cluster;
let project: Project;

beforeAll(async () => {
  cluster = await createCluster({ nodes: 1 });
  cluster.startAll();
  const [endpoint = ""] = cluster.endpoints;
  project = await installProject({ KQUEUEY_TEST_ENDPOINT: endpoint, KQUEUEY_ENDPOINT: endpoint });
  await cluster.leader();
}, PACKING_TIMEOUT_MS);

afterAll(async () => {
  await cluster.stop();
  project.remove();
});

/** Checking the compiler's own declaration files would take most of its time. The client's are still checked. */
const STRICT = ["--strict", "--noEmit", "--skipDefaultLibCheck"];

const EXPECTED_OUTPUT = "order 1 true KQueueyError QUEUE_NOT_FOUND";

describe("the installed client package", () => {
  test("the client package contains its licence and README, and no tests, sources, source maps or dependencies", () => {
    const files = readdirSync(project.client, { recursive: true, encoding: "utf8" });
    expect(files).toEqual(expect.arrayContaining(["LICENSE", "README.md", "dist/LICENSES.txt"]));
    expect(files.filter((name) => /\.test\.|src|\.map$|(?<!\.d)\.ts$/.test(name))).toEqual([]);
    const manifest: unknown = JSON.parse(
      readFileSync(join(project.client, "package.json"), "utf8"),
    );
    expect(manifest).toMatchObject({
      engines: { node: "^20.19.0 || >=22.3.0" },
      license: "MIT",
      publishConfig: { provenance: true },
    });
    for (const name of ["dependencies", "devDependencies", "scripts", "private"]) {
      expect(manifest).not.toHaveProperty(name);
    }
    const loaded = readdirSync(join(project.folder, "node_modules")).filter(
      (name) => name[0] !== ".",
    );
    expect(loaded).toEqual(["@kqueuey", "kqueuey"]);
  });

  test("the client loads as an ES module, with or without the dev export condition", async () => {
    expect(await project.run("node", "order.mjs")).toBe(`${EXPECTED_OUTPUT}\n`);
    expect(await project.run("node", "--conditions=dev", "order.mjs")).toBe(`${EXPECTED_OUTPUT}\n`);
  });

  test("the client loads from CommonJS, sharing the ES module's instance where Node can require ES modules", async () => {
    expect(await project.run("node", "order.cjs")).toBe(`${EXPECTED_OUTPUT} true\n`);
    const old = await project.run("node", "--no-experimental-require-module", "order.cjs");
    expect(old).toBe(`${EXPECTED_OUTPUT} false\n`);
  });

  test("the client works in an ES module bundle and in a CommonJS bundle", async () => {
    for (const format of ["esm", "cjs"] as const) {
      const source = format === "esm" ? "order.mjs" : "order.cjs";
      const outfile = `bundled-${source}`;
      const paths = { entryPoints: [source], outfile, absWorkingDir: project.folder };
      await build({ ...paths, bundle: true, platform: "node", format, logLevel: "warning" });
      expect(await project.run("node", outfile)).toMatch(EXPECTED_OUTPUT);
    }
  });

  test("the in-process test cluster works under tsx and Vitest", async () => {
    const tsx = join(NODE_MODULES, "tsx", "dist", "cli.mjs");
    expect(await project.run("node", tsx, "order.ts")).toBe("order 1 test\n");
    const vitest = join(NODE_MODULES, "vitest", "vitest.mjs");
    const flags = ["--globals", "--root", project.folder, "order.test.cjs"];
    expect(await project.run("node", vitest, "run", ...flags)).toContain("1 passed");
  });

  test("the client's type declarations compile in strict mode without other type packages", async () => {
    const tsc = join(NODE_MODULES, "typescript", "bin", "tsc");
    // The compiler treats the .ts file as CommonJS and the .mts file as an ES module.
    cpSync(join(project.folder, "order.ts"), join(project.folder, "order.mts"));
    const files = ["order.ts", "order.mts"];
    for (const module of ["nodenext", "preserve"]) {
      const flags = [...STRICT, "--target", "es2022", "--module", module];
      expect(await project.run("node", tsc, ...files, ...flags)).toBe("");
    }
    writeFileSync(
      join(project.folder, "bare.ts"),
      'import { createClient } from "@kqueuey/client";\ncreateClient({ endpoints: [] }).close();\n',
    );
    const bare = [...STRICT, "--lib", "es2022", "--module", "nodenext"];
    expect(await project.run("node", tsc, "bare.ts", ...bare)).toBe("");
  });
});

test("npm run release reproduces the installed packages in a folder inside the repository", async () => {
  mkdirSync(join(ROOT, "release"), { recursive: true });
  const folder = mkdtempSync(join(ROOT, "release", ".test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const args = [
    "--import",
    "tsx",
    "scripts/release/main.ts",
    "packages",
    "--dirty",
    "--to",
    folder,
  ];
  const { ok, output } = await run(process.execPath, args, { cwd: ROOT });
  expect(ok, output).toBe(true);
  const tarballs = readdirSync(folder).filter((name) => name.endsWith(".tgz"));
  expect(tarballs).toHaveLength(2);
  expect(checksumsOf(folder, tarballs)).toBe(
    checksumsOf(join(project.folder, "packages"), tarballs),
  );
});

describe("the installed client README", () => {
  test("the README's example programs produce the documented output", async () => {
    const readme = readFileSync(join(project.client, "README.md"), "utf8");
    const [endpoint = ""] = cluster.endpoints;
    // Send SIGINT once both orders are processed.
    const end = `
      const ends = setInterval(() => {
        if (worker.stats().completed < 2) return;
        clearInterval(ends);
        process.kill(process.pid, "SIGINT");
      }, 10);`;
    copyPrograms(readme, project.folder, (code) =>
      `${code}${code.includes("const worker = client") ? end : ""}`.replace(
        "http://127.0.0.1:9324",
        endpoint,
      ),
    );
    expect(await project.run("node", "--test", "orders.test.mjs")).toMatch(/pass 1\b/);
    await project.run("node", "send.mjs");
    const lines = (await project.run("node", "worker.mjs")).trim().split("\n");
    const [, shown = ""] =
      /^\$ node send.mjs && node worker.mjs\n([\s\S]*?)^```$/m.exec(readme) ?? [];
    expect(lines.toSorted()).toEqual(shown.trim().split("\n").toSorted());
  });

  test("the installed package's pages have no broken links", () => {
    expect(deadLinks(project.client)).toEqual([]);
  });
});

describe("the installed command line", () => {
  test("the kqueuey package contains the manual, the deployment files and the protobuf schema", () => {
    const folder = join(project.folder, "node_modules", "kqueuey");
    const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
    expect(files).toEqual(
      expect.arrayContaining([
        "docs/operate/install.md",
        "docs/specification/guarantees.md",
        "deploy/systemd/kqueuey.service",
        "deploy/helm/kqueuey/templates/_helpers.tpl",
        "proto/kqueuey/v1/queue.proto",
      ]),
    );
    expect(
      files.filter((name) => /node_modules|vitepress|client-api|package-lock/.test(name)),
    ).toEqual([]);
  });

  test("the installed kqueuey command sends and receives a message", async () => {
    const command = join("node_modules", ".bin", "kqueuey");
    expect(existsSync(join(project.folder, command))).toBe(true);
    await project.run(command, "queue", "create", "lines");
    await project.run(command, "send", "lines", "hello");
    expect(await project.run(command, "receive", "lines", "--ack")).toContain("hello");
  });

  test("the tutorial's commands and programs work with the installed packages", async () => {
    const [endpoint = ""] = cluster.endpoints;
    await followTutorial(project.folder, { KQUEUEY_ENDPOINT: endpoint });
  });
});

/** Returns the `node_modules` folder of a tool from npm, or skips the test when the tool is not installed. */
function modulesOf(tool: Tool, skip: TestContext["skip"]): string {
  return join(requireTool(tool, skip), "node_modules");
}

test("the in-process test cluster works under Jest", { timeout: 240_000 }, async ({ skip }) => {
  const tools = modulesOf(TOOLS.jest, skip);
  const flags = ["--rootDir", ".", "--testMatch", "**/order.test.cjs"];
  expect(await project.run("node", join(tools, "jest", "bin", "jest.js"), ...flags)).toContain(
    "1 passed",
  );
});

test.for([
  ["jest/bin/jest.js", "--rootDir", ".", "--env=jsdom", "--testMatch", "**/jsdom.test.cjs"],
  ["vitest/vitest.mjs", "run", "--globals", "--environment=jsdom", "jsdom.test.cjs"],
])(
  "under %s with jsdom, the client works or names the setting",
  { timeout: 240_000 },
  async ([runner = "", ...flags], { skip }) => {
    const program = join(modulesOf(TOOLS.jsdom, skip), runner);
    expect(await project.run("node", program, ...flags)).toContain("1 passed");
  },
);

test("TypeScript 5.0 compiles the type declarations with every module resolution mode", {
  timeout: 240_000,
}, async ({ skip }) => {
  const tools = modulesOf(TOOLS.oldTypeScript, skip);
  const shared = [...STRICT, "--target", "es2022"];
  const modes = [
    ["--module", "commonjs", "--moduleResolution", "node"],
    ["--module", "node16", "--moduleResolution", "node16"],
    ["--module", "esnext", "--moduleResolution", "bundler"],
  ];
  for (const mode of modes) {
    const tsc = join(tools, "typescript", "bin", "tsc");
    expect(await project.run("node", tsc, "order.ts", ...shared, ...mode)).toBe("");
  }
});

test("a worker starts and stops with a NestJS application", {
  timeout: 240_000,
}, async ({ skip }) => {
  const tools = modulesOf(TOOLS.nest, skip);
  // Node ignores NODE_PATH for ES modules, so the packages must be linked into the project.
  for (const name of readdirSync(tools).filter((entry) => !entry.startsWith("."))) {
    symlinkSync(join(tools, name), join(project.folder, "node_modules", name));
  }
  expect(await project.run("node", "nest.mjs")).toBe("nest [ 7 ]\n");
});

test("the client runs on Node 26", { timeout: 240_000 }, async ({ skip }) => {
  const tools = modulesOf(TOOLS.latestNode, skip);
  const node = join(tools, LATEST_NODE.name, "bin", "node");
  expect(await project.run(node, "--version")).toBe(`v${LATEST_NODE.version}\n`);
  expect(await project.run(node, "order.mjs")).toBe(`${EXPECTED_OUTPUT}\n`);
  expect(await project.run(node, "order.cjs")).toBe(`${EXPECTED_OUTPUT} true\n`);
  // This Node version strips the types itself.
  cpSync(join(project.folder, "order.ts"), join(project.folder, "order.mts"));
  expect(await project.run(node, "order.mts")).toBe("order 1 test\n");
});

test("the client and the command run on the oldest supported Node version", async ({ skip }) => {
  const node = join(modulesOf(TOOLS.oldestNode, skip), OLDEST_NODE.name, "bin", "node");
  expect(await project.run(node, "--version")).toBe(`v${OLDEST_NODE.version}\n`);
  expect(await project.run(node, "order.mjs")).toBe(`${EXPECTED_OUTPUT}\n`);
  expect(await project.run(node, "order.cjs")).toBe(`${EXPECTED_OUTPUT} true\n`);
  const command = join("node_modules", ".bin", "kqueuey");
  expect(await project.run(node, command, "queue", "create", "oldest")).toContain("oldest");
});

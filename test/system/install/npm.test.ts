/**
 * Tests a fresh clone and the git URL with npm 12, which refuses git dependencies and install scripts by default. A
 * real build takes too long, so the repository under test has the real manifest and start-up scripts, but fake tools.
 * The last test runs the real staging script on the existing build.
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { readManifest, VERSION } from "../../../scripts/release/manifest.ts";
import { requireTool } from "../tools/cache.ts";
import { IMAGE_NODE, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { ROOT } from "./installed.ts";

const REAL_FILES = [
  ".npmrc",
  ".gitignore",
  ...["bootstrap", "parent-watch", "prepare", "run", "start"].map((name) => `scripts/${name}.mjs`),
];
const PRINT_ARGUMENTS = '#!/usr/bin/env node\nconsole.log("ran", ...process.argv.slice(2));';
/** The fake tools are workspaces, so they are in node_modules only after an installation. */
const FAKE_FILES = {
  "package.json": JSON.stringify({ ...readManifest("."), devDependencies: {} }),
  "packages/tsc/package.json": '{ "name": "typescript-native" }',
  "packages/tsc/bin/tsc": "",
  "packages/tsx/package.json": '{ "name": "tsx" }',
  "packages/tsx/index.js": "",
  "packages/cli/bin/kqueuey.js": PRINT_ARGUMENTS,
  "scripts/checks/main.ts": PRINT_ARGUMENTS,
  "scripts/bundle.mjs": "",
  "scripts/release/stage.ts": `import { cpSync } from "node:fs";
    cpSync("packages/cli", process.argv[2] + "/kqueuey", { recursive: true });`,
};

/** Runs a shell script in a new repository, with npm 12 on the PATH, and returns its output. */
async function runInRepository(skip: TestContext["skip"], script: string): Promise<string> {
  const node = join(requireTool(TOOLS.imageNode, skip), "node_modules", IMAGE_NODE.name, "bin");
  const npm = join(requireTool(TOOLS.latestNpm, skip), "node_modules/.bin");
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-npm-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const cwd = join(folder, "repository");
  for (const path of REAL_FILES) cpSync(join(ROOT, path), join(cwd, path));
  for (const [path, text] of Object.entries(FAKE_FILES)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
  // The environment is cleared, because the npm that runs the test suite has put its own settings there.
  const variables = [
    `PATH=${[npm, node, process.env["PATH"]].join(delimiter)}`,
    `HOME=${folder}`,
    "npm_config_offline=true",
    "npm_config_update_notifier=false",
  ];
  const { ok, output } = await run("env", ["-i", ...variables, "sh", "-ec", script], { cwd });
  expect(ok, output).toBe(true);
  return output;
}

test.for([
  ["npm start -- --nodes 1", "ran dev --nodes 1"],
  ["npm test", "ran quick"],
] as const)(
  "%s installs the dependencies of a fresh clone with npm 12",
  async ([command, text], { skip }) => {
    expect(await runInRepository(skip, command)).toContain(text);
  },
);

test("npm 12 builds and installs the git URL with --allow-git=root", async ({ skip }) => {
  const script = `
    git init --quiet
    git add .
    git -c user.name=test -c user.email=test@example.com commit --quiet --message test
    url="git+file://$PWD"
    mkdir ../project
    cd ../project
    echo {} >package.json
    npm install --allow-git=root "$url"
    npx --no -- kqueuey receive orders --ack`;
  expect(await runInRepository(skip, script)).toContain("ran receive orders --ack");
});

test("the staged folders provide the command and the client that the git URL's manifest names", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-staged-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const [staged, project] = [join(folder, "staged"), join(folder, "project")];
  const succeed = async (cwd: string, command: string, ...args: string[]): Promise<string> => {
    const { ok, output } = await run(command, args, { cwd });
    expect(ok, output).toBe(true);
    return output;
  };
  const stage = ["--import", "tsx", "scripts/release/stage.ts", join(staged, "release")];
  await succeed(ROOT, process.execPath, ...stage);
  const manifest = { ...readManifest("."), scripts: {}, devDependencies: {} };
  writeFileSync(join(staged, "package.json"), JSON.stringify(manifest));
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), "{}");
  await succeed(project, "npm", "install", "--offline", "--no-audit", "--install-links", staged);

  const command = join(project, "node_modules/.bin/kqueuey");
  expect(await succeed(project, command, "--version")).toContain(VERSION);
  const program = 'console.log(typeof require("kqueuey").createClient)';
  expect(await succeed(project, process.execPath, "--eval", program)).toContain("function");
});

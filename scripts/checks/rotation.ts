/**
 * Chooses which tests of outside tools and packaging the full suite runs. They are slow and rarely affected by a
 * change, so a commit runs one of three shares, and every set of tests whose own files have changed.
 */
import { spawnSync } from "node:child_process";
import type { TOOLS } from "../../test/system/tools/catalogue.ts";

/** Tests that run together. Each path is a prefix, from the repository root. */
export interface RotatingTests {
  readonly share: 0 | 1 | 2;
  readonly tests: readonly string[];
  /** What the tests check and their own support files. */
  readonly files: readonly string[];
  /** The tools that they need, unless a test outside the rotation needs them too. */
  readonly tools: readonly (keyof typeof TOOLS)[];
}

/** The commit under test, and the paths that have changed. */
export interface Change {
  readonly commit: string;
  readonly paths: readonly string[];
}

const SHARES = 3;
/** A push usually has several commits. Without `CHANGED_SINCE`, those of this period before the last one count. */
const RECENT_SECONDS = 3 * 3_600;
/** A change to one of these can affect several sets of tests in the rotation. */
const COMMON_FILES = [
  "package-lock.json",
  "test/system/tools/catalogue.ts",
  ...["client-program", "guide-files", "scenario"].map((name) => `test/system/sdk/${name}.ts`),
];
const PACKAGING = [
  "scripts/pack.ts",
  "scripts/prepack.mjs",
  "scripts/prepare.mjs",
  "scripts/bundle.mjs",
  ...["bootstrap", "notices", "run", "start"].map((name) => `scripts/${name}.mjs`),
  "scripts/release/",
];

const inSystem = (folder: string, ...names: readonly string[]): string[] =>
  names.map((name) => `test/system/${folder}/${name}.test.ts`);

export const ROTATION: readonly RotatingTests[] = [
  {
    share: 0,
    tests: inSystem("deploy", "deploy", "resize", "upgrade", "alerts", "monitoring"),
    files: ["deploy/", "test/system/deploy/", "packages/cli/src/statefulset/"],
    tools: ["helm", "manifestValidator", "controlPlane"],
  },
  {
    share: 2,
    tests: inSystem("deploy", "image"),
    files: [
      "deploy/docker/",
      ".dockerignore",
      ".nvmrc",
      "package.json",
      "scripts/bundle.mjs",
      "scripts/release/node-runtime.ts",
      "test/system/deploy/buildah.ts",
      "test/system/tools/debian-root.ts",
    ],
    tools: ["debianRoot", "imageNode", "latestNpm"],
  },
  {
    share: 0,
    tests: inSystem("sdk", "java-v2"),
    files: ["test/system/sdk/java/"],
    tools: ["javaClient"],
  },
  {
    share: 1,
    tests: ["test/system/install/", "test/system/standalone/", "test/system/platforms/"],
    files: [
      ...PACKAGING,
      ".github/",
      "package.json",
      "packages/client/package.json",
      "packages/cli/package.json",
    ],
    tools: [
      "actionlint",
      "helm",
      "jest",
      "oldTypeScript",
      "nest",
      "oldestNode",
      "latestNode",
      "latestNpm",
      "imageNode",
      "pythonApp",
    ],
  },
  {
    share: 1,
    tests: inSystem("sdk", "terraform"),
    files: ["test/system/sdk/terraform/", "docs/guides/terraform.md"],
    tools: ["openTofu"],
  },
  {
    share: 2,
    tests: inSystem(
      "sdk",
      "boto3",
      "celery",
      "celery-guide",
      "jobs-guide",
      "python-guide",
      "topics",
    ),
    files: ["test/system/sdk/python/", "docs/guides/celery.md", "docs/guides/python.md"],
    tools: ["boto3", "boto3Query", "awsCli", "celery", "pythonApp"],
  },
  {
    share: 2,
    tests: inSystem("sdk", "go-v2", "go-guide"),
    files: ["test/system/sdk/go/", "docs/guides/go.md"],
    tools: ["goClient"],
  },
  {
    share: 2,
    tests: inSystem("deploy", "operations", "proxy"),
    files: ["test/system/deploy/", "docs/operate/install.md"],
    tools: ["nginx"],
  },
  {
    share: 0,
    tests: inSystem("move", "other-brokers"),
    files: ["docs/migrate/job-libraries.md", "docs/migrate/rabbitmq.md"],
    tools: ["otherBrokers"],
  },
];

/** Returns the tests that a change leaves to other commits, and the tools that it therefore does not need. */
export function omittedFor(change: Change | undefined): Pick<RotatingTests, "tests" | "tools"> {
  const omitted = ROTATION.filter((each) => change !== undefined && !isDue(each, change));
  const needed = ROTATION.filter((each) => !omitted.includes(each)).flatMap(({ tools }) => tools);
  return {
    tests: omitted.flatMap(({ tests }) => tests),
    tools: omitted.flatMap(({ tools }) => tools).filter((tool) => !needed.includes(tool)),
  };
}

function isDue({ share, tests, files }: RotatingTests, { commit, paths }: Change): boolean {
  if (Number.parseInt(commit.slice(0, 8), 16) % SHARES === share) return true;
  const own = [...tests, ...files, ...COMMON_FILES];
  return paths.some((path) => own.some((prefix) => path.startsWith(prefix)));
}

/** Reads the change from git. Returns undefined, so that all tests run, before a release or without enough history. */
export function readChange(root: string, env: NodeJS.ProcessEnv): Change | undefined {
  if (env["ALL_RELEASES"] === "1") return undefined;
  const git = (...args: readonly string[]): string[] | undefined => {
    const { status, stdout } = spawnSync("git", args, { cwd: root, encoding: "utf8" });
    return status === 0 ? stdout.split("\n").filter((line) => line !== "") : undefined;
  };
  const [commit, seconds] = git("log", "-1", "--format=%H%n%ct") ?? [];
  if (commit === undefined) return undefined;
  const before = `--min-age=${Number(seconds) - RECENT_SECONDS}`;
  const base = env["CHANGED_SINCE"] ?? git("rev-list", "-1", before, "HEAD")?.[0];
  const paths =
    base === undefined ? undefined : git("diff", "--name-only", "--no-renames", base, "--");
  return paths && { commit, paths };
}

/** Proves that every repository rule can fail, and that none fails on a clean repository. */
import { describe, expect, test } from "vitest";
import { REPO_RULES } from "./repo-rules.ts";
import { type Repo, type Rule, runRules } from "./rule.ts";
import { TEXT_RULES } from "./text-rules.ts";

const RULES: readonly Rule[] = [...TEXT_RULES, ...REPO_RULES];

const MANIFEST = { license: "MIT", type: "module", version: "0.1.0" };

/** A repository that violates no rule. */
const CLEAN: Readonly<Record<string, string>> = {
  "package.json": JSON.stringify(MANIFEST),
  "docs/internals/guarantee-tests.md":
    "# Promises\n\n## 1. Kept\n\nHeld by `test/system/kept.test.ts`.\n",
  "docs/adr/0001-ws.md": "# `ws`\n\nSee [the promises](../internals/guarantee-tests.md).\n",
  "test/system/kept.test.ts": 'test("kept", () => {});\n',
  "packages/queue/package.json": JSON.stringify({ ...MANIFEST, dependencies: { ws: "8.23.0" } }),
  "packages/queue/src/index.ts": "/** What a queue is: the replicated state machine, pure. */\n",
};

function repoOf(files: Readonly<Record<string, string>>): Repo {
  const entries = Object.entries({ ...CLEAN, ...files }).map(([path, text]) =>
    path.endsWith(".ts") ? ([path, `/** A header. */\n${text}`] as const) : ([path, text] as const),
  );
  return {
    files: entries.map(([path, text]) => ({ path, text })),
    sizes: new Map(entries.map(([path, text]) => [path, text.length])),
  };
}

function rulesBroken(files: Readonly<Record<string, string>>): string[] {
  return [...new Set(runRules(repoOf(files), RULES).map((finding) => finding.rule))];
}

/** For each rule, the files that make the clean repository violate it. */
const BAD: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "file-header": { "scripts/a.mjs": "const a = 1;\n" },
  "long-line": { "scripts/a.ts": `// ${"long ".repeat(30)}.\n` },
  "reminder-without-issue": { "scripts/a.ts": "// TODO: later\n" },
  "silenced-compiler": { "scripts/a.ts": "const a = b as any;\n" },
  "silenced-linter": { "scripts/a.ts": "// oxlint-disable-next-line\n" },
  "focused-or-skipped-test": { "scripts/a.test.ts": 'test.only("a", () => {});\n' },
  "sleep-in-pure-test": { "packages/raft/src/a.test.ts": "setTimeout(done, 10);\n" },
  "machine-path": { "README.md": "See /home/ann/notes.\n" },
  "private-registry": { "package-lock.json": '"resolved": "https://registry.example/a.tgz"\n' },
  "trailing-space": { "scripts/a.ts": "const a = 1; \n" },
  "vague-file-name": { "packages/raft/src/utils.ts": "const a = 1;\n" },
  "big-file": { "docs/picture.md": "x".repeat(600_000) },
  "operator-subject-in-guide": { "docs/guides/a.md": "Jobs need feature level 5.\n" },
  "aws-cli-without-endpoint": {
    "docs/a.md": "Run `aws --region x sqs` without `--endpoint-url`.\n",
  },
  "guarantee-without-test": {
    "docs/internals/guarantee-tests.md": "## 1. Kept\n\nHeld by hope.\n",
  },
  "dead-link": { "README.md": "See [this](docs/nowhere.md).\n" },
  "package-shape": { "bench/package.json": JSON.stringify({ ...MANIFEST, license: "GPL" }) },
  "dependency-without-record": {
    "packages/raft/package.json": JSON.stringify({ ...MANIFEST, dependencies: { pino: "9.13.1" } }),
  },
};

describe("repository rules", () => {
  test("a clean repository has no findings", () => {
    expect(runRules(repoOf({}), RULES)).toEqual([]);
  });

  test.each(RULES.map((rule) => rule.name))(
    "%s fails on its example, and no other rule does",
    (name) => {
      const bad = BAD[name];
      if (bad === undefined) throw new Error(`BAD has no example for the rule ${name}`);
      expect(rulesBroken(bad)).toEqual([name]);
    },
  );

  test("a guarantee that names a missing test file is reported", () => {
    const page = "## 1. Kept\n\nHeld by `test/system/gone.test.ts`.\n";
    expect(runRules(repoOf({ "docs/internals/guarantee-tests.md": page }), RULES)).toEqual([
      {
        path: "docs/internals/guarantee-tests.md",
        line: 1,
        message: "test/system/gone.test.ts does not exist",
        rule: "guarantee-without-test",
      },
    ]);
  });

  test("a link to a missing heading is reported, and repeated headings get numbered anchors", () => {
    const page = "## Who? Me\n\n```sh\n## No heading\n```\n\n## `Who` me\n";
    const link = (anchor: string) => `See [it](docs/page.md#${anchor}).\n`;
    const broken = (anchor: string) =>
      rulesBroken({ "docs/page.md": page, "README.md": link(anchor) });
    expect(broken("who-me")).toEqual([]);
    expect(broken("who-me-1")).toEqual([]);
    expect(broken("no-heading")).toEqual(["dead-link"]);
  });

  test.each([
    "another Raft group",
    "another Raft\n  group",
    "Data groups",
    "group 0",
    "the feature level",
    "below level 5",
    "since 0.2.0",
    "version 0.2.0",
    "release 0.2",
  ])("%j is reported with its line on a migration page, but not on the upgrade page", (words) => {
    const page = `# Title\n\nSee ${words}.\n`;
    const repo = repoOf({ "docs/migrate/a.md": page, "docs/operate/upgrade.md": page });
    expect(runRules(repo, RULES)).toMatchObject([{ path: "docs/migrate/a.md", line: 3 }]);
  });

  test("generated code has the size limit of text, and a fixture that of a binary file", () => {
    const { files, sizes } = repoOf({});
    const paths = ["packages/queue/src/gen/a_pb.ts", "packages/queue/testdata/a.bin"];
    const tooBig = (bytes: number): string[] => {
      const all = new Map([...sizes, ...paths.map((path) => [path, bytes] as const)]);
      return runRules({ files, sizes: all }, RULES).map(({ path }) => path);
    };
    expect(tooBig(100_000)).toEqual(paths.slice(1));
    expect(tooBig(600_000)).toEqual(paths);
  });

  test("text that only resembles a violation passes", () => {
    expect(
      rulesBroken({
        "scripts/a.ts": "// TODO(#12): after the release\nconst skipped = test;\n",
        "docs/guides/a.md": "A message group, three levels, `jitter: 0.3` and Zod 3.24.0.\n",
        "docs/migrate/a.md": "Use 127.0.0.1, 0.0.0.0, kqueuey:0.5.0 or kqueuey-0.5.0.tgz.\n",
        "docs/a.md": "aws sqs list-queues \\\n  --endpoint-url $URL\naws s3 ls\n",
        "README.md": "See [the site](https://example.org) and [docs](docs).\n",
      }),
    ).toEqual([]);
  });
});

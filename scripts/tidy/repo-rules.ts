/** Rules about the repository as a whole: manifests, links in the docs, and the tests behind each guarantee. */
import { posix } from "node:path";
import { anchorsOf } from "./anchors.ts";
import { type Finding, matchingLines, type Repo, type RepoFile, type Rule } from "./rule.ts";

const GUARANTEES = "docs/internals/guarantee-tests.md";

/** Every guarantee names at least one test, and every named test exists. */
const guaranteesHaveTests: Rule = {
  name: "guarantee-without-test",
  check: (repo) => {
    const page = repo.files.find((file) => file.path === GUARANTEES);
    if (page === undefined) return [{ path: GUARANTEES, line: 0, message: "the page is missing" }];
    const findings: Finding[] = [];
    const lines = page.text.split("\n");
    const heads = matchingLines(page, /^## \d+\. /);
    if (heads.length === 0) {
      findings.push({ path: page.path, line: 0, message: "the page lists no guarantee (## 1. …)" });
    }
    heads.forEach((head, index) => {
      const end = heads[index + 1] ?? lines.length + 1;
      const section = lines.slice(head - 1, end - 1).join("\n");
      const named = [...section.matchAll(/`([^`\s]+\.test\.ts)`/g)].map((match) => match[1] ?? "");
      if (named.length === 0) {
        findings.push({ path: page.path, line: head, message: "this guarantee names no test" });
      }
      for (const path of named) {
        if (repo.sizes.has(path)) continue;
        findings.push({ path: page.path, line: head, message: `${path} does not exist` });
      }
    });
    return findings;
  },
};

/** Every relative link in a Markdown file points to an existing file and heading. */
const deadLinks: Rule = {
  name: "dead-link",
  check: (repo) => {
    const anchors = new Map<string, ReadonlySet<string>>();
    const hasAnchor = (path: string, anchor: string): boolean => {
      const text = repo.files.find((file) => file.path === path)?.text;
      if (text === undefined || !path.endsWith(".md")) return true;
      const known = anchors.get(path) ?? new Set(anchorsOf(text));
      anchors.set(path, known);
      return known.has(anchor);
    };
    return repo.files
      .filter((file) => file.path.endsWith(".md"))
      .flatMap((file) =>
        file.text.split("\n").flatMap((line, index) =>
          [...line.matchAll(/\]\(([^)\s]+)\)/g)]
            .map((match) => match[1] ?? "")
            .filter((target) => !isReachable(repo, file, target, hasAnchor))
            .map((target) => ({
              path: file.path,
              line: index + 1,
              message: `the link target ${target} does not exist`,
            })),
        ),
      );
  },
};

function isReachable(
  repo: Repo,
  file: RepoFile,
  target: string,
  hasAnchor: (path: string, anchor: string) => boolean,
): boolean {
  if (/^(https?:|mailto:)/.test(target)) return true;
  const [to = "", anchor] = target.replace(/\/$/, "").split("#");
  const path = to === "" ? file.path : posix.normalize(posix.join(posix.dirname(file.path), to));
  if (anchor !== undefined && !hasAnchor(path, anchor)) return false;
  if (path === "." || repo.sizes.has(path)) return true;
  return [...repo.sizes.keys()].some((known) => known.startsWith(`${path}/`));
}

interface Manifest {
  readonly file: RepoFile;
  readonly value: Readonly<Record<string, unknown>>;
}

const consistentManifests: Rule = {
  name: "package-shape",
  check: (repo) => {
    const all = manifests(repo);
    const root = all.find(({ file }) => file.path === "package.json");
    return all.flatMap(({ file, value }) => {
      const problems: string[] = [];
      if (value["license"] !== "MIT") problems.push("the license must be MIT");
      if (value["type"] !== "module") problems.push("the type must be module");
      if (value["version"] !== root?.value["version"])
        problems.push("the version must equal that of the root package");
      for (const [name, version] of dependenciesOf(value)) {
        if (!/^\d+\.\d+\.\d+$/.test(version))
          problems.push(`${name} must be pinned to an exact version`);
      }
      return problems.map((message) => ({ path: file.path, line: 0, message }));
    });
  },
};

/** Every runtime dependency has an architecture decision record that names it. */
const dependencyHasRecord: Rule = {
  name: "dependency-without-record",
  check: (repo) => {
    const records = repo.files
      .filter((file) => file.path.startsWith("docs/adr/"))
      .map((file) => file.text)
      .join("\n");
    return manifests(repo)
      .filter(({ file }) => file.path.startsWith("packages/") || file.path.startsWith("bench/"))
      .flatMap(({ file, value }) =>
        dependenciesOf(value)
          .map(([name]) => name)
          .filter((name) => !name.startsWith("@kqueuey/") && !records.includes(`\`${name}\``))
          .map((name) => ({
            path: file.path,
            line: 0,
            message: `no record in docs/adr explains the dependency \`${name}\``,
          })),
      );
  },
};

export const REPO_RULES: readonly Rule[] = [
  guaranteesHaveTests,
  deadLinks,
  consistentManifests,
  dependencyHasRecord,
];

function manifests(repo: Repo): Manifest[] {
  return repo.files
    .filter((file) => /(^|\/)package\.json$/.test(file.path))
    .map((file) => ({ file, value: toRecord(JSON.parse(file.text)) }));
}

function dependenciesOf(manifest: Readonly<Record<string, unknown>>): [string, string][] {
  return Object.entries(toRecord(manifest["dependencies"])).map(([name, version]) => [
    name,
    String(version),
  ]);
}

function toRecord(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value));
}

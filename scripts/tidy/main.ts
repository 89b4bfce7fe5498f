/** `npm run tidy`: checks the repository rules that no linter covers. tidy.test.ts proves that each rule can fail. */
import { execFileSync } from "node:child_process";
import { lstatSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { REPO_RULES } from "./repo-rules.ts";
import { type Repo, type RepoFile, runRules } from "./rule.ts";
import { TEXT_RULES } from "./text-rules.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const repo = readRepo();
const findings = runRules(repo, [...TEXT_RULES, ...REPO_RULES]);
for (const { path, line, rule, message } of findings) {
  console.log(`${path}${line > 0 ? `:${line}` : ""}  ${rule}: ${message}`);
}
console.log(`${repo.files.length} files, ${findings.length} findings`);
process.exitCode = findings.length === 0 ? 0 : 1;

function readRepo(): Repo {
  const sizes = new Map<string, number>();
  const files: RepoFile[] = [];
  for (const path of listPaths()) {
    const status = lstatSync(join(root, path), { throwIfNoEntry: false });
    // git still lists a deleted file until the deletion is staged.
    if (status === undefined || !status.isFile()) continue;
    sizes.set(path, status.size);
    if (isGenerated(path)) continue;
    const bytes = readFileSync(join(root, path));
    if (!bytes.includes(0)) files.push({ path, text: bytes.toString("utf8") });
  }
  return { files, sizes };
}

/** Lists the tracked and untracked files that git does not ignore. Without git, lists everything but build output. */
function listPaths(): string[] {
  try {
    const listed = execFileSync("git", ["ls-files", "-co", "--exclude-standard", "-z"], {
      cwd: root,
      encoding: "utf8",
      maxBuffer: 64 * 1_048_576,
      stdio: ["ignore", "pipe", "ignore"],
    });
    return [...new Set(listed.split("\0"))].filter((path) => path !== "");
  } catch {
    return walk("");
  }
}

function walk(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    if (/^(node_modules|dist|bundle|coverage|\.git|\.kqueuey)$|\.tsbuildinfo$/.test(entry.name))
      return [];
    const path = folder === "" ? entry.name : `${folder}/${entry.name}`;
    return entry.isDirectory() ? walk(path) : [path];
  });
}

function isGenerated(path: string): boolean {
  return path.includes("/src/gen/") || path.includes("/testdata/");
}

/** Rules that check the text of each file. */
import { type Finding, matchingLines, type Repo, type RepoFile, type Rule } from "./rule.ts";

const LINE_COLUMNS_MAX = 120;
const BINARY_BYTES_MAX = 65_536;
const TEXT_BYTES_MAX = 524_288;

/**
 * Biome wraps code at 100 columns but does not wrap comments, so this rule limits them. String literals do not count,
 * because some must stay in one piece.
 */
const longLines: Rule = {
  name: "long-line",
  check: (repo) =>
    code(repo).flatMap((file) =>
      file.text.split("\n").flatMap((line, index) => {
        const counted = line.replace(/(["'`])(?:\\.|(?!\1).)*\1/g, '""');
        if (counted.length <= LINE_COLUMNS_MAX || /https?:\/\//.test(line)) return [];
        return [found(file, index + 1, `longer than ${LINE_COLUMNS_MAX} columns: break it`)];
      }),
    ),
};

/** A pattern that must not appear, and what to write instead. */
interface Ban {
  readonly name: string;
  readonly where: (file: RepoFile) => boolean;
  readonly pattern: RegExp;
  readonly instead: string;
}

const BANS: readonly Ban[] = [
  {
    name: "reminder-without-issue",
    where: anywhere,
    pattern: /\b(TODO|FIXME|XXX|HACK)\b(?!\s*\(?#\d+)/,
    instead: "a reminder must name its issue, as in (#12)",
  },
  {
    name: "silenced-compiler",
    where: isCode,
    pattern: /@ts-(ignore|nocheck|expect-error)|\bas any\b|\bas unknown as\b/,
    instead: "declare the correct type, or validate the value",
  },
  {
    name: "silenced-linter",
    where: isCode,
    pattern: /(es|ox)lint-disable|biome-ignore-all/,
    instead: "follow the rule, or use biome-ignore with a reason on the one line that cannot",
  },
  {
    name: "focused-or-skipped-test",
    where: (file) => file.path.endsWith(".test.ts") && anywhere(file),
    pattern: /\b(describe|test|it)\.(only|skip|todo|skipIf|fails)\b/,
    instead: "do not focus or disable tests",
  },
  {
    name: "sleep-in-pure-test",
    where: (file) =>
      /^packages\/(base|contract|raft|queue|storage|replica|sim)\/.*\.test\.ts$/.test(file.path),
    pattern: /\bsetTimeout\s*\(|\bsleep\s*\(/,
    instead: "deterministic packages have virtual time: advance it instead of sleeping",
  },
  {
    name: "machine-path",
    where: anywhere,
    pattern: /(^|[\s"'`(=:])\/(home|root|Users|work)\/[A-Za-z]/,
    instead: "do not commit paths of one machine",
  },
  {
    name: "private-registry",
    where: (file) => anywhere(file) || file.path === "package-lock.json",
    pattern: /https?:\/\/[^\s"']*(registry|artifactory|nexus|verdaccio)/,
    instead: "do not commit a registry's URL; it is each user's own setting",
  },
  {
    name: "trailing-space",
    where: anywhere,
    pattern: /[ \t]+$/,
    instead: "remove it",
  },
  {
    name: "vague-file-name",
    where: (file) => /(^|\/)(utils?|helpers?|misc|common)(\/|\.ts$)/.test(file.path),
    pattern: /^/,
    instead: "name the file after its subject",
  },
];

const bans: readonly Rule[] = BANS.map((ban) => ({
  name: ban.name,
  check: (repo) =>
    repo.files.filter(ban.where).flatMap((file) => {
      const lines = matchingLines(file, ban.pattern);
      const reported = ban.name === "vague-file-name" ? [0] : lines;
      return reported.map((line) => found(file, line, ban.instead));
    }),
}));

const bigFiles: Rule = {
  name: "big-file",
  check: (repo) => {
    const texts = new Set(repo.files.map((file) => file.path));
    const findings: Finding[] = [];
    for (const [path, bytes] of repo.sizes) {
      // Generated code is text too, although the other rules do not read it.
      const isText = texts.has(path) || path.includes("/src/gen/");
      const limit = isText ? TEXT_BYTES_MAX : BINARY_BYTES_MAX;
      if (bytes <= limit) continue;
      findings.push({ path, line: 0, message: `${bytes} bytes, ${limit} at most` });
    }
    return findings;
  },
};

/** Every source file starts with a comment that says what it is. */
const fileHeaders: Rule = {
  name: "file-header",
  check: (repo) =>
    repo.files
      .filter(({ path, text }) => /\.(tsx?|mjs)$/.test(path) && !/^(#!.*\n)?\/[*/]/.test(text))
      .map((file) => found(file, 1, "start the file with a comment that says what it is")),
};

/** The subjects that guides leave to other pages. A term may be wrapped over two lines. */
const OPERATOR_SUBJECTS = [
  {
    pattern: /\b(raft|data)\s+groups?\b|\bgroup\s+0\b/gi,
    instead: "describe the effect on a queue, and leave Raft groups to docs/operate/scaling.md",
  },
  {
    pattern: /\bfeature\s+levels?\b|\blevel\s+\d+\b/gi,
    instead: "describe the highest feature level, and leave the others to docs/operate/upgrade.md",
  },
  {
    // The lookarounds exclude IP addresses and the names of packages, tarballs and images.
    pattern: /(?<![\w.:@-])v?0\.\d+\.\d+(?!\.?\w)|\b(release|version|KQueuey)\s+0\.\d+(?!\.?\d)/gi,
    instead: "describe the current release, and leave release numbers to docs/operate/upgrade.md",
  },
] as const;

/** Guides and migration pages describe the current product to application developers. */
const operatorSubjects: Rule = {
  name: "operator-subject-in-guide",
  check: (repo) =>
    repo.files
      .filter((file) => /^docs\/(guides|migrate)\/.*\.md$/.test(file.path))
      .flatMap((file) =>
        OPERATOR_SUBJECTS.flatMap(({ pattern, instead }) =>
          [...file.text.matchAll(pattern)].map(({ index }) =>
            found(file, lineAt(file, index), instead),
          ),
        ),
      ),
};

/** An AWS CLI command, including its continuation lines. */
const AWS_COMMAND = /\baws(?:[ \t]|\\\n)(?:\\\n|[^\n`|;&#])*/g;

/** Version 1 of the AWS CLI can ignore the endpoint variables, and then sends the request to Amazon. */
const awsEndpoints: Rule = {
  name: "aws-cli-without-endpoint",
  check: (repo) =>
    repo.files
      .filter(anywhere)
      .flatMap((file) =>
        [...file.text.matchAll(AWS_COMMAND)]
          .filter(
            ([command]) => /\s(sqs|sns)(\s|$)/.test(command) && !command.includes("--endpoint-url"),
          )
          .map(({ index }) => found(file, lineAt(file, index), "pass --endpoint-url")),
      ),
};

export const TEXT_RULES: readonly Rule[] = [
  fileHeaders,
  longLines,
  ...bans,
  bigFiles,
  operatorSubjects,
  awsEndpoints,
];

/** Excludes the rules and their tests, which have to spell out the forbidden patterns. */
function anywhere(file: RepoFile): boolean {
  return !file.path.startsWith("scripts/tidy/") && file.path !== "package-lock.json";
}

function isCode(file: RepoFile): boolean {
  return /\.(ts|mjs)$/.test(file.path) && anywhere(file);
}

function code(repo: Repo): RepoFile[] {
  return repo.files.filter((file) => /\.(ts|mjs)$/.test(file.path));
}

function lineAt(file: RepoFile, index: number): number {
  return file.text.slice(0, index).split("\n").length;
}

function found(file: RepoFile, line: number, message: string): Finding {
  return { path: file.path, line, message };
}

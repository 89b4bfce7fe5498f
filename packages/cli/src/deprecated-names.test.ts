/** Tests that the deprecated names of the changelog appear nowhere where a user learns the product. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { complete } from "./completion/candidates.ts";
import { buildFullProgram } from "./program.ts";
import { cliContext } from "./testing/command-line.ts";

const ROOT = new URL("../../../", import.meta.url);
const LEARNING_PATHS = [
  "README.md",
  "packages/*/README.md",
  "docs/tutorial.md",
  "docs/concepts.md",
  "docs/reference/cli.md",
  "docs/guides",
  "docs/migrate",
  "examples",
];

const read = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");

/** The names in the table's second column. A plain word, such as `Queue` or `ready`, has other meanings too. */
const NAMES = (read("CHANGELOG.md").split("## Deprecated names")[1] ?? "")
  .split("\n")
  .flatMap((row) => row.split("|")[2]?.match(/`[^`]+`/g) ?? [])
  .map((name) => name.slice(1, -1))
  .filter((name) => !/^[A-Z]?[a-z]+$/.test(name));
const PATTERNS = NAMES.map((name) => name.replace(/[^\w -]/g, "\\$&").replace("QUEUE", "[\\w-]+"));
/** The system attributes of the SQS API, such as `kqueuey.deduplicationId`, are not deprecated. */
const DEPRECATED = new RegExp(`(?<![\\w-]|kqueuey\\.)(?:${PATTERNS.join("|")})(?![\\w-])`, "g");

function namesIn(text: string): readonly string[] {
  return [...new Set(text.replace(/\s+/g, " ").match(DEPRECATED))];
}

test("the table's commands, flags and identifiers are recognised in a text", () => {
  const names = ["queue redrive", "--state ready", "orders.dead", "startMoveTask"];
  expect(namesIn(names.join(", "))).toEqual(names);
});

test("no help or completion has a deprecated name", async () => {
  const texts: string[] = [];
  const program = await buildFullProgram(cliContext({ out: (text) => void texts.push(text) }));
  const offer = (...words: string[]): string[] => {
    const values = complete(program, words).candidates.map(({ value }) => value);
    texts.push(...values.map((value) => ["kqueuey", ...words.slice(0, -1), value].join(" ")));
    return values;
  };
  const visit = (command: typeof program, path: readonly string[]): void => {
    command.outputHelp();
    for (const flag of offer(...path, "--")) offer(...path, flag, "");
    const offered = offer(...path, "");
    for (const child of command.commands)
      if (offered.includes(child.name())) visit(child, [...path, child.name()]);
  };
  visit(program, []);
  expect(texts).toContain("kqueuey message peek --state available");
  expect(namesIn(texts.join(";"))).toEqual([]);
});

test("no example or guide has a deprecated name", () => {
  const listed = execFileSync("git", ["ls-files", ...LEARNING_PATHS], {
    cwd: ROOT,
    encoding: "utf8",
  });
  const paths = listed.split("\n").filter((path) => /\.(md|[cm]?[jt]s|py|ya?ml|sh)$/.test(path));
  expect(paths).toContain("docs/guides/jobs.md");
  expect(paths.flatMap((path) => namesIn(read(path)).map((name) => `${path}: ${name}`))).toEqual(
    [],
  );
});

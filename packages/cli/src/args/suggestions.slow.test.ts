/** Tests over the whole command tree that no hint is more destructive than what was typed, or shows a hidden name. */
import type { Command } from "commander";
import { expect, test } from "vitest";
import { buildFullProgram } from "../program.ts";
import { cliContext, linesOf, runCommand, setUp } from "../testing/command-line.ts";
import { visibleDescendants } from "./command-tree.ts";
import { pathOf } from "./reorder.ts";
import { suggestCommand } from "./suggestions.ts";

const program = await buildFullProgram(cliContext());
const visible = visibleDescendants(program);
const groups = [program, ...visible.filter(({ commands }) => commands.length > 0)];
const namesIn = (group: Command): string[] =>
  group.commands.flatMap((each) => [each.name(), ...each.aliases()]);

// These lists are deliberately independent of the product's classification.
const DESTRUCTIVE = new RegExp(
  "\\b(ack|bench|cancel|delete|discard|move|purge|recover|remove|replace|restore|revoke|rotate|" +
    "secure|unsubscribe|upgrade)$",
);
const READING =
  /\b(backups|doctor|explain|export|find|help|history|list|lost|nodes|peek|plan|result|show|status|top)$/;
const DELETING_WORDS = "delete remove rm del drop".split(" ");
const EMPTYING_WORDS = "purge clear empty discard".split(" ");
const READING_WORDS =
  "ls list info show get read stat stats history log ask more report status".split(" ");
const OTHER_WORDS = "undelete resubscribe nack back store renew replay update merge".split(" ");

/** Returns the command lines that the hint for an unknown subcommand names, without `kqueuey`. */
function hinted(group: Command, word: string): readonly string[] {
  if (namesIn(group).includes(word)) return [];
  const [, list] = /mean (?:one of )?(.*)\?/.exec(suggestCommand(word, program, group)) ?? [];
  return (list?.split(/, | or /) ?? []).map((line) =>
    line.startsWith("kqueuey ") ? line.replace("kqueuey ", "") : [...pathOf(group), line].join(" "),
  );
}

test("a hint names a destructive command only for a synonym of its verb within its own group", () => {
  const lists = [
    DELETING_WORDS,
    EMPTYING_WORDS,
    READING_WORDS,
    OTHER_WORDS,
    ...groups.map(namesIn),
  ];
  const found = groups.flatMap((group) =>
    [...new Set(lists.flat())].flatMap((word) =>
      hinted(group, word)
        .filter((line) => DESTRUCTIVE.test(line))
        .map((line) => ({ group: group.name(), word, line })),
    ),
  );
  expect(found).toContainEqual({ group: "queue", word: "clear", line: "queue purge" });
  const harmful = found.filter(({ group, word, line }) => {
    const synonyms = /(purge|discard)$/.test(line) ? EMPTYING_WORDS : DELETING_WORDS;
    return !(line.startsWith(`${group} `) && synonyms.includes(word));
  });
  expect(harmful).toEqual([]);
});

test("a word that asks to read never leads to a command that changes something", () => {
  const lines = groups.flatMap((group) => READING_WORDS.flatMap((word) => hinted(group, word)));
  expect(lines).toContain("message peek");
  expect(lines.filter((line) => !READING.test(line))).toEqual([]);
});

test("no hint names a hidden command or an alias", () => {
  const words = [...new Set(groups.flatMap(namesIn))].flatMap((name) => [name, `${name}x`]);
  const shown = new Set(visible.map((command) => pathOf(command).join(" ")));
  const lines = groups.flatMap((group) => words.flatMap((word) => hinted(group, word)));
  expect(lines).toContain("receive");
  expect(lines.filter((line) => !shown.has(line) && !line.endsWith("help"))).toEqual([]);
});

test.each([
  ["dlq receive q", undefined],
  ["dlq pause q", undefined],
  ["queue send q", "kqueuey send"],
  ["queue pruge q", "purge"],
  ["revoke shop", "kqueuey key --help"],
  ["receive q --no-ack", undefined],
  ["receive q --nack", undefined],
  ["dev --refresh", undefined],
  ["dev --fresh=false", undefined],
  ["dev --frehs", "--fresh"],
])("the suggestion for `%s` is %s", async (line, expected) => {
  const { code, err } = await runCommand(line.split(" "));
  expect([code, /Did you mean (.*)\?/.exec(err)?.[1]]).toEqual([2, expected]);
});

test.each([
  "queue purge order-confirmations2",
  "dlq purge unknown",
  "queue delete order-confirmations2",
  "receive order-confirmations2 --ack",
  "receive order-confirmations2.dead",
])("`%s` suggests neither another queue nor creating one", async (line) => {
  const t = setUp();
  await t.client("order-confirmations");
  const { code, err } = await t.run(...line.split(" "));
  expect(code).toBe(3);
  expect(err).not.toMatch(/did you mean|create/i);
});

test.each([
  ["send orders hello", "kqueuey publish orders"],
  ["send orders", "kqueuey publish orders"],
  ["queue delete orders", "kqueuey topic show orders"],
  ["publish billing hello", "kqueuey send billing"],
  ["topic delete billing", "kqueuey queue show billing"],
])("`%s`, which confuses a topic and a queue, suggests `%s`", async (line, expected) => {
  const t = setUp({ lines: () => linesOf("hello") });
  await (await t.client("billing")).topic("orders").subscribe("billing");
  const { code, err } = await t.run(...line.split(" "));
  expect(code).toBe(3);
  expect(err).toContain(expected);
  expect(err).not.toMatch(/create/i);
});

/**
 * Reads `docs/tutorial.md` and follows it as a reader would.
 *
 * A code block after "Create `PATH`:" or "Append to `PATH`:" belongs to a file. An `sh` block has commands, and the
 * `text` block after it has lines that they must print, in any order and with `…` for any text. The first `sh` block
 * prepares the reader's terminal, so it runs before every other one.
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";

type Action =
  | { readonly kind: "write"; readonly path: string; readonly text: string }
  | { readonly kind: "run"; readonly script: string; readonly shown: readonly string[] };

/** One numbered section of the tutorial. */
export interface Step {
  readonly title: string;
  readonly actions: readonly Action[];
  /** Whether the step needs python3 and this machine lacks it. */
  readonly lacksPython: boolean;
}

/** The root of the repository. */
export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));

const PAGE = readFileSync(join(ROOT, "docs/tutorial.md"), "utf8");
const PAGE_ENDPOINT = "http://127.0.0.1:9324";
const BLOCK =
  /(?:(?:create|append\sto)\s`(\S+)`:\n\n)?^```(\w+)\n(.*?)^```\n(?:\n```text\n(.*?)^```)?/gims;
const [, TERMINAL_SETUP = ""] = /^```sh\n(.*?)^```/ms.exec(PAGE) ?? [];

/** The commands that run until the reader presses Ctrl-C. */
const WORKER = /^(node .*main\.ts|kqueuey work .*)$/m;

/** Returns the tutorial's steps. Throws if the page has a code block that would go untested. */
export function readSteps(): Step[] {
  return PAGE.split(/^## (?=\d)/m)
    .slice(1)
    .map((section) => ({
      title: section.slice(0, section.indexOf("\n")),
      actions: Array.from(section.matchAll(BLOCK), parseAction),
      lacksPython: section.includes("python3") && spawnSync("python3", ["--version"]).status !== 0,
    }));
}

/** Follows one step in `folder`, which stands for the root of the clone. */
export async function followStep(step: Step, folder: string, endpoint: string): Promise<void> {
  for (const action of step.actions) {
    if (action.kind === "write") appendFileSync(join(folder, "shop", action.path), action.text);
    else await runScript(action.script, action.shown, { cwd: folder, endpoint });
  }
}

/** Follows all steps in a project that has installed the packages. The repository provides only tsx. */
export async function followTutorial(
  folder: string,
  env: { readonly KQUEUEY_ENDPOINT: string },
): Promise<void> {
  mkdirSync(join(folder, "shop/node_modules"), { recursive: true });
  symlinkSync(join(ROOT, "node_modules/tsx"), join(folder, "shop/node_modules/tsx"));
  for (const step of readSteps())
    if (!step.lacksPython) await followStep(step, folder, env.KQUEUEY_ENDPOINT);
}

function parseAction([, path, language, text = "", output = ""]: RegExpMatchArray): Action {
  if (path !== undefined) return { kind: "write", path, text };
  if (language !== "sh") throw new Error(`this block is neither a file nor a command:\n${text}`);
  return { kind: "run", script: text, shown: output.split("\n").filter((line) => line !== "") };
}

async function runScript(
  script: string,
  shown: readonly string[],
  { cwd, endpoint }: { readonly cwd: string; readonly endpoint: string },
): Promise<void> {
  // The address comes from the page and not from the test's environment, because a reader has only the page.
  expect(TERMINAL_SETUP).toContain(`export KQUEUEY_ENDPOINT=${PAGE_ENDPOINT}`);
  const setup = TERMINAL_SETUP.replace(PAGE_ENDPOINT, endpoint);
  // A worker replaces the shell, so that it gets the signal.
  const commands = script === TERMINAL_SETUP ? "" : script.replace(WORKER, "exec $1");
  const shell = new Program(["-ec", setup + commands], { program: "sh", cwd });
  const missing = (): string[] => shown.filter((line) => !patternOf(line).test(shell.output));
  try {
    if (WORKER.test(script)) {
      await until(() => !shell.running || missing().length === 0, {
        what: () => `the lines ${JSON.stringify(missing())} in:\n${shell.output}`,
      });
      shell.signal("SIGINT");
    }
    expect((await shell.ended()).code, shell.output).toBe(0);
    expect(missing(), shell.output).toEqual([]);
  } finally {
    await shell.kill();
  }
}

/** Returns a pattern for a whole line of output, whose columns may have any width. */
function patternOf(line: string): RegExp {
  const escaped = line.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  return new RegExp(`^${escaped.replace(/ +/g, " +").replaceAll("…", ".+")}$`, "m");
}

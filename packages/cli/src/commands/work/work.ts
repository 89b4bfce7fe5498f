/** `kqueuey work`: processes the jobs of a queue with a command or an HTTP server. */
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, durationParser, parseTimeout } from "../../args/values.ts";
import { addClusterOptions } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import type { WorkCommandOptions } from "../../work/run-worker.ts";

interface Options extends Omit<WorkCommandOptions, "queue" | "target" | "headers"> {
  readonly post?: string;
  readonly header?: readonly string[];
}

const RESERVED_HEADER =
  /^(kqueuey-.*|traceparent|tracestate|content-length|transfer-encoding|trailer|connection|upgrade|expect)$/i;

/** Registers `kqueuey work`. */
export function addWork(parent: Command, context: CliContext): void {
  const command = parent
    .command("work")
    .summary("process jobs with a command or an HTTP server")
    .description(
      "Runs a worker for an application in any language. A command gets the body on standard input: " +
        "exit code 0 acknowledges the job, 65 dead-letters it, and any other retries it. With --post, " +
        "status 2xx acknowledges the job, 429 and 503 postpone it, and any other retries it. While the " +
        "application is down, jobs wait in the queue and use no attempts.",
    )
    .usage("[options] <queue> (--post <url> | -- <command...>)")
    .argument("<queue>", "queue name")
    .argument("[command...]", "the program to run for each job, without a shell, and its arguments")
    .option("--post <url>", "send each job to this URL instead of running a command")
    .option(
      "--header <header>",
      'with --post: a request header, as "Name: value" (repeatable)',
      (text: string, previous: readonly string[] = []) => [...previous, text],
    )
    .option("--concurrency <count>", "jobs that run at once: 1 to 1000", countParser(1, 1_000), 10)
    .option("--job-timeout <time>", "fail a job that runs longer (default: no limit)", parseTimeout)
    .addOption(
      new Option("--stop-timeout <time>", "how long running jobs may continue after SIGTERM")
        .argParser(parseTimeout)
        .default(30_000, "30s"),
    )
    .option(
      "--visibility-timeout <time>",
      "length of the lease, which is renewed while a job runs (default: at most 10s)",
      durationParser({ min: 1_000, max: RELAXED_LIMITS.visibilityTimeoutMs.max }),
    );
  addClusterOptions(command, [
    "kqueuey work thumbnails -- python3 resize.py",
    "kqueuey work reports --concurrency 2 --job-timeout 1h -- ./report.sh --pdf",
    "kqueuey work emails --post http://127.0.0.1:8000/jobs --concurrency 50",
  ]).action(async (queue: string, words: readonly string[], options: Options) => {
    const target = parseTarget(words, options);
    const headers = Object.fromEntries((options.header ?? []).map(parseHeader));
    const { runWorker } = await import("../../work/run-worker.ts");
    await runWorker(context, { queue, target, headers, ...options });
  });
}

/** The URL and the headers may have secrets. They are parsed here, because Commander's errors would quote them. */
function parseTarget(words: readonly string[], { post, header }: Options): URL | readonly string[] {
  if ((post === undefined) === (words.length === 0))
    throw new UsageError("give either --post URL, or a command after --");
  if (post === undefined) {
    if (header !== undefined) throw new UsageError("--header requires --post");
    return words;
  }
  if (/^https?:\/\//i.test(post) && URL.canParse(post)) return new URL(post);
  throw new UsageError("--post must be an http or https URL, such as http://127.0.0.1:8000/jobs");
}

function parseHeader(text: string): [name: string, value: string] {
  const [, name, value = ""] = /^([\w.-]+):([ -~]*)$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError('--header must be "Name: value" in printable ASCII');
  if (RESERVED_HEADER.test(name))
    throw new UsageError(`--header cannot set ${name}, because the worker controls it`);
  return [name.toLowerCase(), value.trim()];
}

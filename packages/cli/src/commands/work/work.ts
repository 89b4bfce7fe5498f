/** `kqueuey work`: processes the jobs of a queue with a command or an HTTP server. */
import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, durationParser, parseTimeout } from "../../args/values.ts";
import { addClusterOptions } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import type { WorkCommandOptions } from "../../work/run-worker.ts";

interface Options extends Omit<WorkCommandOptions, "queue" | "target" | "headers" | "concurrency"> {
  readonly concurrency?: number;
  readonly post?: string;
  readonly header?: readonly string[];
}

const CONCURRENCY_DEFAULT = 10;
/** The default of an SQS event source in AWS. */
const LAMBDA_BATCH_DEFAULT = 10;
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
    .option(
      "--batch <count>",
      "pass up to this many jobs at once, as a JSON array: 1 to 1000",
      countParser(1, 1_000),
    )
    .option(
      "--batch-wait <time>",
      "how long a batch may wait to fill (default: 0s)",
      durationParser({ min: 0, max: 300_000 }),
    )
    .option(
      "--lambda",
      "pass batches, of 10 by default, as SQS events to an AWS Lambda runtime or emulator",
    )
    .option(
      "--concurrency <count>",
      "jobs or batches that run at once: 1 to 1000 (default: 10, or 1 with --lambda --post)",
      countParser(1, 1_000),
    )
    .option(
      "--job-timeout <time>",
      "end a job or batch that runs longer (default: none, but a lease lasts at most 12h)",
      parseTimeout,
    )
    .option(
      "--stop-timeout <time>",
      "how long running jobs may continue after SIGTERM (default: 30s, or 9s in Docker)",
      parseTimeout,
    )
    .option(
      "--visibility-timeout <time>",
      "length of the lease, which is renewed while a job runs (default: at most 10s, or the queue's with --lambda)",
      durationParser({ min: 1_000, max: RELAXED_LIMITS.visibilityTimeoutMs.max }),
    );
  addClusterOptions(command, [
    "kqueuey work thumbnails -- python3 resize.py",
    "kqueuey work reports --concurrency 2 --job-timeout 1h -- ./report.sh --pdf",
    "kqueuey work emails --post http://127.0.0.1:8000/jobs --concurrency 50",
    "kqueuey work events --batch 100 --batch-wait 1s -- python3 insert.py",
    "kqueuey work orders --lambda -- python3 -m awslambdaric app.handler",
  ]).action(async (queue: string, words: readonly string[], options: Options) => {
    const target = parseTarget(words, options);
    const headers = Object.fromEntries((options.header ?? []).map(parseHeader));
    const sizes = chooseSizes(options);
    const { runWorker } = await import("../../work/run-worker.ts");
    await runWorker(context, { queue, target, headers, ...options, ...sizes });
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

function chooseSizes(options: Options): Pick<WorkCommandOptions, "batch" | "concurrency"> {
  const isLambda = options.lambda === true;
  const batch = options.batch ?? (isLambda ? LAMBDA_BATCH_DEFAULT : undefined);
  if (batch === undefined && options.batchWait !== undefined)
    throw new UsageError("--batch-wait requires --batch or --lambda");
  // Lambda's runtime emulator takes one invocation at a time.
  const isEmulator = isLambda && options.post !== undefined;
  return { batch, concurrency: options.concurrency ?? (isEmulator ? 1 : CONCURRENCY_DEFAULT) };
}

function parseHeader(text: string): [name: string, value: string] {
  const [, name, value = ""] = /^([\w.-]+):([ -~]*)$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError('--header must be "Name: value" in printable ASCII');
  if (RESERVED_HEADER.test(name))
    throw new UsageError(`--header cannot set ${name}, because the worker controls it`);
  return [name.toLowerCase(), value.trim()];
}

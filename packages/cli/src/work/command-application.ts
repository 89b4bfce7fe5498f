/** Runs each job, or each batch of jobs, as a process. All its processes are killed before a message is settled. */
import type { Message } from "@kqueuey/client";
import type { Application, Batch, BatchApplication, BatchResponse } from "./application.ts";
import { type CommandInput, type CommandOptions, CommandRunner } from "./command/command-runner.ts";
import { jobVariables } from "./job-metadata.ts";
import { type JobOutput, parseResultFile } from "./job-output.ts";

/** The application of `kqueuey work QUEUE -- COMMAND`. */
export class CommandApplication implements Application, BatchApplication {
  readonly name: string;
  readonly #runner: CommandRunner;

  constructor(command: readonly string[], options: CommandOptions) {
    this.#runner = new CommandRunner(command, options);
    this.name = this.#runner.name;
  }

  check(): Promise<string | undefined> {
    return this.#runner.check();
  }

  async run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined> {
    const job = { input: message.body, variables: jobVariables(message) };
    return parseResultFile(await this.#execute(job, signal));
  }

  async runBatch({ queue, body }: Batch, signal: AbortSignal): Promise<BatchResponse> {
    const batch = { input: body, variables: { KQUEUEY_QUEUE: queue } };
    return { body: await this.#execute(batch, signal) };
  }

  close(): void {
    this.#runner.close();
  }

  /** Resolves to the content of the result file. */
  async #execute(input: CommandInput, signal: AbortSignal): Promise<Buffer> {
    const running = await this.#runner.start(input, signal);
    const unwatch = running.watch(signal);
    await running.ended;
    unwatch();
    if (running.result === undefined) throw await running.failure();
    return running.result;
  }
}

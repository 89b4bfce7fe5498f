/** Parses the flags of the developer tools (simulator, fuzzer, benchmarks), and reports a bad flag in one line. */
import { type ParseArgsConfig, parseArgs } from "node:util";

/** Parses the command line. With `--help` or `-h` it prints `help` and exits. */
export function readFlags<T extends ParseArgsConfig>(
  help: string,
  config: T,
): ReturnType<typeof parseArgs<T>> {
  const args = process.argv.slice(2);
  if (args.includes("--help") || args.includes("-h")) {
    console.log(help);
    process.exit(0);
  }
  try {
    return parseArgs(config);
  } catch (error) {
    return exitWithUsageError(error instanceof Error ? error.message : String(error));
  }
}

/** Parses the value of a flag that takes an integer of at least `min`. */
export function integerFlag(name: string, text: string, min = 0): number {
  const value = Number(text);
  if (text.trim() !== "" && Number.isSafeInteger(value) && value >= min) return value;
  return exitWithUsageError(`--${name} must be an integer of at least ${min}, not "${text}"`);
}

/** Parses the value of `--minutes`, which may be a fraction, and returns it in milliseconds. */
export function minutesFlagMs(text: string): number {
  const minutes = Number(text);
  if (Number.isFinite(minutes) && minutes > 0) return minutes * 60_000;
  return exitWithUsageError(`--minutes must be a positive number, not "${text}"`);
}

/** Prints a usage error and exits with status 2. */
export function exitWithUsageError(problem: string): never {
  console.error(`${problem.replace(/\.?$/, ".")} Use --help to list the flags.`);
  return process.exit(2);
}

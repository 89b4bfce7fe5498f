/** Reads Vitest's JSON report and counts the passed, failed and skipped tests. */
import { existsSync, readFileSync } from "node:fs";
import type { TestKind } from "./check.ts";
import { BOUNDARY_TESTS, CORE_SYSTEM_TESTS, SMOKE_TEST } from "./test-selection.ts";

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** One line for each failed test: its file, its title and the first line of its error. */
  readonly failures: readonly string[];
  /** Failures that belong to no single test, such as a file that did not load. */
  readonly problems: readonly string[];
  readonly files: readonly TimedFile[];
}

/** A test file, and the time from the start of its first test to the end of its last. */
export interface TimedFile {
  readonly name: string;
  readonly durationMs: number;
}

interface ReportedFile extends TimedFile {
  readonly status: string;
  readonly message: string;
  readonly tests: readonly ReportedTest[];
}

interface ReportedTest {
  readonly name: string;
  readonly status: string;
  readonly message: string;
}

/** Counts the tests in the report at `path`. A missing or invalid report counts as one failure. */
export function readReport(path: string, kinds: readonly TestKind[]): Counts {
  if (!existsSync(path)) return failure("the test runner wrote no report: it crashed");
  let files: ReportedFile[];
  try {
    files = parseReport(JSON.parse(readFileSync(path, "utf8")));
  } catch (error) {
    return failure(`the test report cannot be read: ${String(error)}`);
  }
  return countFiles(files, kinds);
}

/** Counts the tests of the reported files. Each of `kinds` that ran no test is a failure. */
export function countFiles(files: readonly ReportedFile[], kinds: readonly TestKind[]): Counts {
  let passed = 0;
  let skipped = 0;
  const failures: string[] = [];
  const problems: string[] = [];
  const seen = new Set<TestKind>();
  for (const file of files) {
    const good = file.tests.filter(({ status }) => status === "passed").length;
    const bad = file.tests.filter(({ status }) => status === "failed");
    if (good + bad.length > 0) seen.add(kindOf(file.name));
    for (const { name, message } of bad) failures.push(`${file.name}: ${name}: ${message}`);
    passed += good;
    skipped += file.tests.length - good - bad.length;
    if (file.status !== "passed" && bad.length === 0) {
      problems.push(`${file.name} did not load: ${file.message}`);
    }
  }
  for (const kind of kinds) if (!seen.has(kind)) problems.push(`no ${kind} test ran`);
  const failed = failures.length + problems.length;
  return { passed, failed, skipped, failures, problems, files };
}

/** Returns the ten slowest files, slowest first. */
export function slowestOf(files: readonly TimedFile[]): TimedFile[] {
  return files.toSorted((a, b) => b.durationMs - a.durationMs).slice(0, 10);
}

/** The kind of a test file by the word before ".test.ts". */
const KINDS_BY_SUFFIX: ReadonlyMap<string | undefined, TestKind> = new Map([
  ["slow", "slow-unit"],
  ["mock", "mock"],
  ["property", "property"],
  ["campaign", "campaign"],
  ["extended", "extended"],
]);

/** Returns the Vitest project of a file. The report does not name it, so it is derived from the path. */
export function kindOf(name: string): TestKind {
  const isIn = (paths: readonly string[]): boolean =>
    paths.some((path) => name.includes(`/${path}`));
  if (isIn([SMOKE_TEST])) return "smoke";
  if (isIn(CORE_SYSTEM_TESTS)) return "system";
  if (isIn(BOUNDARY_TESTS)) return "boundary";
  if (isIn(["test/system/"])) return "extended";
  return KINDS_BY_SUFFIX.get(name.split(".").at(-3)) ?? "unit";
}

function failure(problem: string): Counts {
  return { passed: 0, failed: 1, skipped: 0, failures: [], problems: [problem], files: [] };
}

function parseReport(value: unknown): ReportedFile[] {
  return list(value, "testResults").map((file) => ({
    name: text(file, "name"),
    durationMs: Number(field(file, "endTime")) - Number(field(file, "startTime")) || 0,
    status: text(file, "status"),
    message: text(file, "message"),
    tests: list(file, "assertionResults").map((result) => ({
      name: text(result, "fullName"),
      status: text(result, "status"),
      message: firstLine(field(result, "failureMessages")),
    })),
  }));
}

function firstLine(messages: unknown): string {
  const [first = ""] = Array.isArray(messages) ? String(messages[0] ?? "").split("\n") : [];
  // Vitest reports this placeholder for a test that timed out.
  return first === "Error: STACK_TRACE_ERROR" ? "the test timed out" : first;
}

function list(value: unknown, key: string): unknown[] {
  const found = field(value, key);
  if (!Array.isArray(found)) throw new Error(`${key} is not an array`);
  return found;
}

function text(value: unknown, key: string): string {
  const found = field(value, key);
  return typeof found === "string" ? found : "";
}

function field(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null)
    throw new Error(`expected an object with the field ${key}`);
  return Object.entries(value).find(([name]) => name === key)?.[1];
}

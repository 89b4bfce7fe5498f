/** Lists the TypeScript programs of the guides with their output, and starts them against a deployment. */
import { readFileSync } from "node:fs";
import type { AccessKey } from "@kqueuey/client";
import ts from "typescript";
import type { ClientProgram } from "../sdk/client-program.ts";
import { startProgram } from "../sdk/scenario.ts";
import { sourceFolder } from "../tools/catalogue.ts";
import type { Deployment } from "./deployment.ts";

/** A code block of the manual. */
interface GuideProgram {
  /** The page's path below `docs`, without its extension. */
  readonly page: string;
  /** The program is the first one on its page that names this queue. */
  readonly queue: string;
  /** A text that the program prints without any further input. */
  readonly prints?: string;
}

/** The programs that start a worker, and therefore keep running. */
export const WORKERS: readonly GuideProgram[] = [
  { page: "guides/workers", queue: "orders" },
  { page: "guides/fifo", queue: "accounts.fifo", prints: "account-7 pay 100" },
  { page: "guides/topics", queue: "billing", prints: "120" },
  { page: "guides/jobs", queue: "indexing", prints: "indexed draft 3" },
  { page: "guides/jobs", queue: "payments", prints: "shipping parcel-7" },
  { page: "guides/fan-in", queue: "documents", prints: "document 7 has 3 pages" },
  { page: "guides/rate-limits", queue: "hooks", prints: "delivered order 2" },
  { page: "guides/schedules", queue: "reports" },
];

/** The programs that make a few calls. */
export const CALLERS: readonly Required<GuideProgram>[] = [
  { page: "guides/jobs", queue: "reminders", prints: "rescheduled\ncancelled\ngone" },
  { page: "guides/jobs", queue: "thumbnails", prints: 'done {"url":"/small/dog.png"}' },
  { page: "guides/effects-once", queue: "reports", prints: "true" },
];

/** Returns the name under which a program's queue exists in the cluster, because several pages use the same names. */
export function queueOf({ page, queue }: GuideProgram): string {
  return `${page.replace("/", "-")}-${queue}`;
}

/** Starts a program with the deployment's address and an access key. */
export function startGuideProgram(
  program: GuideProgram,
  { url, caFile }: Deployment,
  accessKey: AccessKey,
): ClientProgram {
  const { page, queue } = program;
  const text = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8");
  const block = text
    .match(/(?<=^```ts\n).*?(?=^```$)/gms)
    ?.find((each) => each.includes(`"${queue}"`));
  const endpoints = '["http://127.0.0.1:9324"]';
  if (!block?.includes(endpoints))
    throw new Error(`${page}.md has no program for the queue ${queue}`);
  const source = block
    .replaceAll(`"${queue}"`, `"${queueOf(program)}"`)
    .replaceAll(endpoints, `["${url}"], accessKey: ${JSON.stringify(accessKey)}`);
  const code = ts.transpile(source, {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.ES2022,
  });
  return startProgram([process.execPath, "--input-type=module", "--eval", code], {
    cwd: sourceFolder("guides"),
    env: { NODE_EXTRA_CA_CERTS: caFile, FORCE_COLOR: "0" },
  });
}

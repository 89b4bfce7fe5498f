/** Resolves a backup location on the command line to a repository: a folder or an S3 bucket. */
import { statSync } from "node:fs";
import { KQueueyError } from "@kqueuey/contract";
import type { BackupStore } from "@kqueuey/server";
import type { Command } from "commander";
import type { CliContext } from "../environment.ts";
import { FolderStore } from "./folder-store.ts";

/** The options that describe a backup repository. */
export interface RepositoryOptions {
  readonly s3Endpoint?: string;
}

/** Adds `--s3-endpoint` to a command. */
export function addRepositoryOptions(command: Command): Command {
  return command.option(
    "--s3-endpoint <url>",
    "endpoint of an S3-compatible store, for s3://bucket/prefix (AWS_ENDPOINT_URL_S3)",
  );
}

/**
 * Opens the repository at `path`: an existing folder, a path with a trailing slash, or an S3 URL. Returns undefined if
 * `path` names a single backup file.
 */
export async function openRepository(
  context: CliContext,
  path: string,
  { s3Endpoint }: RepositoryOptions,
): Promise<BackupStore | undefined> {
  if (/^s3:/i.test(path)) {
    if (s3Endpoint !== undefined && !/^https?:\/\/[^/]/.test(s3Endpoint)) {
      const text = `--s3-endpoint is ${s3Endpoint}; it must be a URL such as https://minio.example:9000`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const { S3Store } = await import("./s3-store.ts");
    return S3Store.open({ url: path, endpoint: s3Endpoint, signal: context.signal });
  }
  if (s3Endpoint !== undefined) {
    const text = `--s3-endpoint requires a location such as s3://bucket/prefix, not ${path}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const found = statSync(path, { throwIfNoEntry: false });
  return found?.isDirectory() === true || /[\\/]$/.test(path) ? new FolderStore(path) : undefined;
}

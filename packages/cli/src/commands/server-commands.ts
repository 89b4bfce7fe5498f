/** The commands that import parts of the server. Each is loaded only when it is invoked, because loading takes time. */
import type { Command } from "commander";
import type { CliContext } from "../environment.ts";

/** Registers a command with the program. */
export type AddCommand = (program: Command, context: CliContext) => void;

/** A command of which only the name and the summary are known until it is loaded. */
export interface ServerCommand {
  readonly name: string;
  readonly summary: string;
  readonly load: () => Promise<AddCommand>;
}

/** All commands that are loaded on demand. */
export const SERVER_COMMANDS: readonly ServerCommand[] = [
  {
    name: "serve",
    summary: "run one node of a cluster",
    load: async () => (await import("./node/serve.ts")).addServe,
  },
  {
    name: "dev",
    summary: "run a local three-node cluster for development",
    load: async () => (await import("./node/dev.ts")).addDev,
  },
  {
    name: "init",
    summary: "create the files for a new secured cluster",
    load: async () => (await import("./node/init.ts")).addInit,
  },
  {
    name: "apply",
    summary: "create and update the queues, schedules and topics of a YAML file",
    load: async () => (await import("./apply/apply.ts")).addApply,
  },
  {
    name: "export",
    summary: "print the queues, schedules and topics as a YAML file",
    load: async () => (await import("./export/export.ts")).addExport,
  },
  {
    name: "backup",
    summary: "back up a running cluster to a file, a folder or an S3 bucket",
    load: async () => (await import("./backup/backup.ts")).addBackup,
  },
  {
    name: "backups",
    summary: "list the backups in a folder or an S3 bucket",
    load: async () => (await import("./backup/list.ts")).addBackups,
  },
  {
    name: "verify",
    summary: "check backups or a stopped node's data directory for corruption",
    load: async () => (await import("./backup/verify.ts")).addVerify,
  },
  {
    name: "restore",
    summary: "restore a backup into a node of a new cluster",
    load: async () => (await import("./backup/restore.ts")).addRestore,
  },
  {
    name: "recover",
    summary: "recover a data group or the whole cluster after a permanent loss of quorum",
    load: async () => (await import("./backup/recover.ts")).addRecover,
  },
  {
    name: "outbox",
    summary: "send messages from inside PostgreSQL transactions",
    load: async () => (await import("./outbox/outbox.ts")).addOutbox,
  },
];

/** Returns the server commands whose names are among `words`. */
export function serverCommandsIn(words: readonly (string | undefined)[]): readonly ServerCommand[] {
  return SERVER_COMMANDS.filter(({ name }) => words.includes(name));
}

/** Loads the given commands, and returns them by name. */
export async function loadCommands(
  commands: readonly ServerCommand[],
): Promise<ReadonlyMap<string, AddCommand>> {
  return new Map(
    await Promise.all(commands.map(async ({ name, load }) => [name, await load()] as const)),
  );
}

/** The lock of a position file. This module is loaded on demand, so that other commands load no code of the server. */
import { rmdir } from "node:fs/promises";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import { lockDirectory } from "@kqueuey/server";
import { UsageError } from "../args/usage-error.ts";
import { positionPathOf } from "./position-file.ts";
import type { SideDeps } from "./sides.ts";

/** Keeps other moves away from a source file until the command or its process ends. */
export async function lockPositionFile(source: string, deps: SideDeps): Promise<void> {
  const folder = `${positionPathOf(source)}.lock`;
  const unlock = await lockDirectory(folder).catch((error: unknown) => {
    const { cause } = KQueueyError.from(error);
    throw new UsageError(
      cause === undefined
        ? `another move is reading ${source}: wait for it to end, or stop it`
        : `the move cannot record its position next to ${source}: ${errorMessage(cause)}`,
    );
  });
  deps.onClose(async () => {
    await unlock();
    // The folder stays if the next move has already put its lock there.
    await rmdir(folder).catch(() => undefined);
  });
}

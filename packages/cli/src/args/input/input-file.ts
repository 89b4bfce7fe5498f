/** Reads a file that an argument names, or standard input. */
import { errorMessage, RELAXED_LIMITS } from "@kqueuey/contract";
import type { CliContext } from "../../environment.ts";
import { UsageError } from "../usage-error.ts";

/** As a message or a file name, this stands for standard input. */
export const STANDARD_INPUT = "-";

/**
 * Returns the bytes of the file. `argument` names the option in an error. Standard input may have `bytesMax` bytes, by
 * default the largest message size that any configuration allows.
 */
export async function readInput(
  context: CliContext,
  argument: string,
  path: string,
  bytesMax: number = RELAXED_LIMITS.maximumMessageBytes.max,
): Promise<Uint8Array> {
  try {
    if (path === STANDARD_INPUT && context.input !== undefined) {
      return await readAll(context.input(), bytesMax);
    }
    return context.readFile(path);
  } catch (error) {
    throw new UsageError(`${argument} ${path} cannot be read: ${errorMessage(error)}`);
  }
}

async function readAll(input: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`it is larger than ${bytesMax} bytes`);
  }
  return Buffer.concat(chunks);
}

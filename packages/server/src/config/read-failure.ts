/** Explains why a file that the configuration names could not be read. */
import { isAbsolute } from "node:path";
import { errorMessage } from "@kqueuey/contract";

/** Returns the error's message. For a relative path it adds where that starts, which operators often do not expect. */
export function describeReadFailure(path: string, error: unknown): string {
  const why = errorMessage(error);
  if (isAbsolute(path)) return why;
  return `${why}; a relative path starts at the working directory, ${process.cwd()}, and not at the configuration file`;
}

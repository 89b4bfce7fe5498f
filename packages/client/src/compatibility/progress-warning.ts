/** The warning about progress. It needs Node, whereas the console also imports feature-levels.ts. */
import { PROGRESS_UNSUPPORTED } from "./feature-levels.ts";

let hasWarned = false;

/** Warns once that the cluster does not store progress. An error would cost the caller its lease. */
export function warnProgressUnsupported(): void {
  if (hasWarned) return;
  hasWarned = true;
  const { problem, advice } = PROGRESS_UNSUPPORTED;
  process.emitWarning(`${problem}: ${advice}`, "KQueueyOptionWarning");
}

/** The warning about progress. It needs Node, whereas the console also imports feature-levels.ts. */
import { warnOnce } from "../validation/unknown-options.ts";
import { PROGRESS_UNSUPPORTED } from "./feature-levels.ts";

/** Warns that the cluster does not store progress. An error would cost the caller its lease. */
export function warnProgressUnsupported(): void {
  warnOnce(PROGRESS_UNSUPPORTED.problem, () => PROGRESS_UNSUPPORTED.advice);
}

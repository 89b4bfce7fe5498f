/** Routes the commands of job control to the functions that apply them. */
import type { JobCommandKind } from "../commands/command.ts";
import type { Core } from "../core.ts";
import { JOBS_LEVEL } from "../limits.ts";
import type { Call } from "../operations/call.ts";
import { raiseLevel } from "../partitions/sealed.ts";
import { applyChangeMessage } from "./change-message.ts";
import { applyComplete } from "./complete.ts";
import { applyChangeSchedule, applyFireSchedule, applyPutSchedule } from "./schedules.ts";
import { applySendJobs } from "./send-jobs.ts";
import { applyExtendJobs, applyReleaseJobs } from "./settle-jobs.ts";

const APPLY: Readonly<Record<JobCommandKind, (core: Core, call: Call) => void>> = {
  sendJobs: applySendJobs,
  sendFifoJobs: applySendJobs,
  extendJobs: applyExtendJobs,
  releaseJobs: applyReleaseJobs,
  complete: applyComplete,
  changeMessage: applyChangeMessage,
  putSchedule: applyPutSchedule,
  changeSchedule: applyChangeSchedule,
  fireSchedule: applyFireSchedule,
};

/** Applies a job command. The level of a data group follows that of group 0, and may not have done so yet. */
export function applyJobCommand(core: Core, call: Call, kind: JobCommandKind): void {
  raiseLevel(core, JOBS_LEVEL);
  APPLY[kind](core, call);
}

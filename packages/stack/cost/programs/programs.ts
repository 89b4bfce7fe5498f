/** The table of the programs. To add one, write it in the file of its subject, list it here, and run `calibrate NAME`. */
import { DEAD_LETTERS, FAILING_JOBS, KILLED_WORKER, POISON_JOB } from "./failures.ts";
import type { Program } from "./measure-program.ts";
import { FORWARDED_JOBS, SLOW_DISK, WEEKLY_JOB } from "./sends.ts";
import {
  ABANDONED_LEASES,
  BATCHED_TENANTS,
  FAILING_TENANT,
  FAILING_UNGROUPED,
  SLOW_BESIDE_UNGROUPED,
  SLOW_TENANTS,
  TENANTS_IN_MEMORY,
  TENANTS_ON_DISK,
  WIDE_WORKER,
} from "./tenants.ts";

/** All programs by name. */
export const PROGRAMS: Readonly<Record<string, Program>> = {
  "tenants-memory": TENANTS_IN_MEMORY,
  "tenants-disk": TENANTS_ON_DISK,
  "failing-tenant": FAILING_TENANT,
  "failing-ungrouped": FAILING_UNGROUPED,
  "slow-tenants": SLOW_TENANTS,
  "slow-beside-ungrouped": SLOW_BESIDE_UNGROUPED,
  "wide-worker": WIDE_WORKER,
  "batched-tenants": BATCHED_TENANTS,
  "abandoned-leases": ABANDONED_LEASES,
  "failing-jobs": FAILING_JOBS,
  "dead-letters": DEAD_LETTERS,
  "killed-worker": KILLED_WORKER,
  "poison-job": POISON_JOB,
  "slow-disk": SLOW_DISK,
  "weekly-job": WEEKLY_JOB,
  "forwarded-jobs": FORWARDED_JOBS,
};

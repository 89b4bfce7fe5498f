/** The catalogue of planted bugs, assembled from one file per subject. */

import type { PlantedBug } from "./bug.ts";
import { BUFFER_BUGS } from "./catalogue/buffers.ts";
import { CONSENSUS_BUGS } from "./catalogue/consensus.ts";
import { DATA_GROUP_BUGS } from "./catalogue/data-groups.ts";
import { DEAD_LETTER_BUGS } from "./catalogue/dead-letters.ts";
import { DISK_FAULT_BUGS } from "./catalogue/disk-faults.ts";
import { ENGINE_INVARIANT_BUGS } from "./catalogue/engine-invariants.ts";
import { ERASURE_BUGS } from "./catalogue/erasure.ts";
import { FAIR_BUGS } from "./catalogue/fair.ts";
import { FAN_IN_BUGS } from "./catalogue/fan-in.ts";
import { FIFO_BUGS } from "./catalogue/fifo.ts";
import { FLOW_BUGS } from "./catalogue/flows.ts";
import { GROUP_BUGS } from "./catalogue/groups.ts";
import { JOB_BUGS } from "./catalogue/jobs.ts";
import { LEADERSHIP_BUGS } from "./catalogue/leadership.ts";
import { MIGRATION_BUGS } from "./catalogue/migration.ts";
import { MOVE_BUGS } from "./catalogue/moves.ts";
import { PARTITIONED_JOB_BUGS } from "./catalogue/partitioned-jobs.ts";
import { PARTITION_BUGS } from "./catalogue/partitions.ts";
import { PRODUCER_BUGS } from "./catalogue/producers.ts";
import { QUEUE_BUGS } from "./catalogue/queue.ts";
import { RARE_BUGS } from "./catalogue/rare.ts";
import { REPEATED_FAILURE_BUGS } from "./catalogue/repeated-failures.ts";
import { REPLICA_BUGS } from "./catalogue/replica.ts";
import { RUNNING_JOB_BUGS } from "./catalogue/running-jobs.ts";
import { SCHEDULE_BUGS } from "./catalogue/schedules.ts";
import { SHORTAGE_BUGS } from "./catalogue/shortages.ts";
import { SLOW_LINK_BUGS } from "./catalogue/slow-links.ts";
import { STORAGE_BUGS } from "./catalogue/storage.ts";
import { TIME_BUGS } from "./catalogue/time.ts";
import { TOPIC_BUGS } from "./catalogue/topics.ts";
import { TRANSIT_BUGS } from "./catalogue/transit.ts";
import { WORKER_LEASE_BUGS } from "./catalogue/worker-leases.ts";

/** All planted bugs. */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...CONSENSUS_BUGS,
  ...REPLICA_BUGS,
  ...QUEUE_BUGS,
  ...MOVE_BUGS,
  ...DEAD_LETTER_BUGS,
  ...FIFO_BUGS,
  ...FAIR_BUGS,
  ...RARE_BUGS,
  ...STORAGE_BUGS,
  ...BUFFER_BUGS,
  ...DISK_FAULT_BUGS,
  ...ERASURE_BUGS,
  ...TIME_BUGS,
  ...REPEATED_FAILURE_BUGS,
  ...DATA_GROUP_BUGS,
  ...PARTITION_BUGS,
  ...JOB_BUGS,
  ...LEADERSHIP_BUGS,
  ...SCHEDULE_BUGS,
  ...TRANSIT_BUGS,
  ...RUNNING_JOB_BUGS,
  ...WORKER_LEASE_BUGS,
  ...FAN_IN_BUGS,
  ...FLOW_BUGS,
  ...PARTITIONED_JOB_BUGS,
  ...GROUP_BUGS,
  ...TOPIC_BUGS,
  ...PRODUCER_BUGS,
  ...MIGRATION_BUGS,
  ...SLOW_LINK_BUGS,
  ...SHORTAGE_BUGS,
  ...ENGINE_INVARIANT_BUGS,
];

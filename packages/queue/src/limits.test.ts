/** Pins the values of the limits, because replicas that run different versions must behave identically. */
import { expect, it } from "vitest";
import * as limits from "./limits.ts";

const KIB = 1_024;
const MIB = 1_024 * KIB;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

it("the limits equal those of every released version", () => {
  expect({ ...limits }).toEqual({
    ENTRY_INDEX_END: 2 ** 40,
    CLUSTER_TIME_END: 2 ** 40 - 2 ** 35,
    ENTRY_OPERATIONS_MAX: 4 * KIB,
    ENTRY_COMMANDS_MAX: 4 * KIB,
    ENTRY_BYTES_MAX: 8 * MIB,
    COMMAND_OPERATIONS_MAX: 1_000,
    BODY_RECORD_BYTES_MAX: 4 * MIB,
    LEASE_MS_MAX: 12 * HOUR,
    FAILURE_BYTES_MAX: 256,
    LEVEL_MAX: 3,
    GROUPS_LEVEL: 3,
    LAYOUT_BYTES_MAX: 65_536,
    DELAY_MS_MAX: 365 * DAY,
    LEASE_TOTAL_MS_MAX: 12 * HOUR,
    RETENTION_MS_MIN: 1_000,
    RETENTION_MS_MAX: 2 * 365 * DAY,
    RECEIVE_WAIT_MS_MAX: 15 * MINUTE,
    MAXIMUM_RECEIVES_MAX: 1_000,
    NAME_BYTES_MAX: 255,
    TEXTS_MAX: 64,
    TEXTS_BYTES_MAX: 24 * KIB,
    HOUSEKEEPING_STEPS_MAX: KIB,
    SESSIONS_MAX: 2 * KIB,
    SESSION_WINDOW: 64,
    IDEMPOTENCY_WINDOW_MS: MINUTE,
    IDEMPOTENCY_BYTES_MAX: 64 * MIB,
    IDEMPOTENCY_BYTES_NARROW: 16 * MIB,
    ACCEPT_SOURCES_MAX: 4 * KIB,
    DELETED_QUEUES_MAX: KIB,
    MOVE_TASKS_MAX: 10,
    MOVES_RUNNING_MAX: 100,
    MOVE_RATE_MAX: 100_000,
    MOVE_RATE_DEFAULT: 10_000,
    MOVE_STEP_MS: 100,
    MOVE_CREDIT_MS: 200,
    MOVE_DURATION_MS_MAX: 36 * HOUR,
    FIFO_GROUPS_MAX: 2 ** 24 - 1,
    FAIR_IN_FLIGHT_MIN: 30,
    FAIR_IN_FLIGHT_MIN_MAX: 1_000_000,
    FAIR_PERCENT: 10,
    FIFO_WINDOW_MS: 5 * MINUTE,
    DEDUPLICATION_BYTES_MAX: 128 * MIB,
    ATTEMPT_BYTES_MAX: 16 * MIB,
    FIFO_IN_FLIGHT_MAX: 120_000,
    MATCH_VECTOR_MAX: 64,
  });
});

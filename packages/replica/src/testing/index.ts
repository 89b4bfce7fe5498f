/** The internals that the engine's cluster tests need. Those tests are in packages/sim, which runs the clusters. */
export { IDLE_AFTER_MS, SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
export { Destinations } from "../courier/destinations.ts";
export { STALLED_AFTER_MS } from "../courier/reply-waits.ts";
export { REPORT_EXPIRES_MS } from "../health/disk-space.ts";
export { HANDOVER_MS } from "../health/restricted-queues.ts";
export { encodeLayout } from "../layout/layout.ts";
export { HEAD_START_MS } from "../node/idle-detector.ts";
export type { LostMessage } from "../repair/lost-bodies.ts";
export { METADATA_LAG_MS_MAX } from "../routing/metadata-lag.ts";
export { isDelivery } from "../routing/router-replies.ts";
export { FEATURES } from "../wire/features.ts";
export { controlFrame, decodeFrame, isFeaturesFrame, raftFrame } from "../wire/frame.ts";
export { decodeRaftMessage, encodeRaftMessage } from "../wire/raft-message.ts";
export { decodeRepairMessage, encodeRepairMessage } from "../wire/repair-message.ts";
export { encoded, sendOf } from "./manual-log.ts";

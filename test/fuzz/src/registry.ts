/** The list of fuzz targets. Add one for each new parser of external input; `smoke` and `all` run this list. */
import type { Target } from "./target.ts";
import { bodyRecords } from "./targets/body-records.ts";
import { canary } from "./targets/canary.ts";
import { checkpointUnits } from "./targets/checkpoint-units.ts";
import { clientCodecs } from "./targets/client-codecs.ts";
import { clientPort } from "./targets/client-port.ts";
import { commands } from "./targets/commands.ts";
import { configuration } from "./targets/configuration.ts";
import { edgeFrames } from "./targets/edge-frames.ts";
import { filters } from "./targets/filters.ts";
import { handshake } from "./targets/handshake.ts";
import { logEntries } from "./targets/log-entries.ts";
import { peerFrames } from "./targets/peer-frames.ts";
import { peerInjection } from "./targets/peer-injection.ts";
import { peerPort } from "./targets/peer-port.ts";
import { peerReplies } from "./targets/peer-replies.ts";
import { raftMessagesTarget } from "./targets/raft-messages.ts";
import { receipts } from "./targets/receipts.ts";
import { rpcBodies } from "./targets/rpc-bodies.ts";
import { snapshots } from "./targets/snapshots.ts";
import { snsBodies } from "./targets/sns-bodies.ts";
import { sqsBodies } from "./targets/sqs-bodies.ts";
import { store } from "./targets/store.ts";
import { storedBatches } from "./targets/stored-batches.ts";
import { streamFrames } from "./targets/stream-frames.ts";
import { wal } from "./targets/wal.ts";

/** All fuzz targets, in the order in which they run. */
export const TARGETS: readonly Target[] = [
  canary,
  peerFrames,
  edgeFrames,
  handshake,
  raftMessagesTarget,
  peerInjection,
  peerReplies,
  logEntries,
  commands,
  bodyRecords,
  storedBatches,
  receipts,
  checkpointUnits,
  wal,
  store,
  snapshots,
  configuration,
  filters,
  clientCodecs,
  streamFrames,
  rpcBodies,
  sqsBodies,
  snsBodies,
  clientPort,
  peerPort,
];

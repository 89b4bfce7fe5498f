/** The part of the command table for transfers between Raft groups, and for the commands of fan-in. */

import { readClaimPlace, readCloseParents } from "../fan-in/parent-commands.ts";
import { readChildReports } from "../fan-in/report-commands.ts";
import {
  countShipped,
  readRecall,
  readResults,
  readRoomReport,
  readShip,
  walkDeliver,
} from "../transfers/transfer-commands.ts";
import { DELIVERED_BODIES } from "./command-bodies.ts";
import type { CommandRow, CommandRows } from "./command-row.ts";
import { one } from "./command-row.ts";
import {
  deliverVersion,
  recallVersion,
  settleShipmentVersion,
  shipVersion,
} from "./form-versions.ts";

const REPORTS_ROW: CommandRow = {
  version: 11,
  target: "group",
  walk: (reader) => readChildReports(reader).length,
  bodies: "none",
  replay: "done",
};

/** See command-table.ts for the rules that every row must follow. */
export const TRANSFER_ROWS: CommandRows<
  | "ship"
  | "deliver"
  | "settleShipment"
  | "recall"
  | "reportRoom"
  | "reportChildren"
  | "clearReports"
  | "claimPlace"
  | "closeParents"
> = {
  ship: {
    version: shipVersion,
    target: "group",
    walk: (reader) => countShipped(readShip(reader)),
    bodies: "none",
    replay: "done",
  },
  deliver: {
    version: deliverVersion,
    target: "group",
    walk: walkDeliver,
    bodies: DELIVERED_BODIES,
    replay: "none",
  },
  settleShipment: {
    version: settleShipmentVersion,
    target: "group",
    walk: (reader) => readResults(reader).results.length,
    bodies: "none",
    replay: "done",
  },
  recall: {
    version: recallVersion,
    target: "group",
    walk: (reader) => readRecall(reader).items.length,
    bodies: "none",
    replay: "done",
  },
  reportRoom: {
    version: 7,
    target: "group",
    walk: one(readRoomReport),
    bodies: "none",
    replay: "done",
  },
  reportChildren: REPORTS_ROW,
  clearReports: REPORTS_ROW,
  claimPlace: {
    version: 12,
    target: "group",
    walk: one(readClaimPlace),
    bodies: "none",
    replay: "none",
  },
  closeParents: {
    version: 12,
    target: "group",
    walk: (reader) => readCloseParents(reader).length,
    bodies: "none",
    replay: "none",
  },
};

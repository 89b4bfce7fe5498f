/** Builds the requests that claim places, close parents and cancel the children of parents. */
import { type GroupId, toHex } from "@kqueuey/base";
import {
  encodeClaimPlace,
  encodeCloseParents,
  type FilterTerm,
  type ParentAddress,
} from "@kqueuey/queue";
import type { Address, Scan } from "../../history/event.ts";
import { commandOf, type KnownQueue, keyOf, type Request } from "../commands.ts";
import { cancelMatchingRequest } from "../jobs/job-requests.ts";
import type { NamedRequestId } from "../request-ids.ts";

/** One step of the cancellation of the children of some parents. */
interface PlaceStep extends Pick<Scan, "from" | "end"> {
  readonly parents: readonly ParentAddress[];
  readonly skipsParents: boolean;
}

const FINGERPRINT_BYTES = 8;

/** Builds the claim of a place for a joined parent with this key. */
export function claimRequest(parent: ParentAddress, key: string): Request {
  const fingerprint = keyOf(key).subarray(0, FINGERPRINT_BYTES);
  const claim = { parent: addressOf(parent), fingerprint: toHex(fingerprint) };
  return {
    operation: { kind: "job", action: `claim ${key}`, queue: "", claim },
    request: commandOf((writer) => encodeClaimPlace(writer, { parent, fingerprint })),
    group: parent.group,
  };
}

/** Builds the command that closes parents of one Raft group. */
export function closeRequest(group: GroupId, parents: readonly ParentAddress[]): Request {
  return {
    operation: { kind: "job", action: "close", queue: "", closes: parents.map(addressOf) },
    request: commandOf((writer) => encodeCloseParents(writer, parents)),
    group,
  };
}

/** Builds one step of a cancellation by place, which includes the running children. */
export function placeScanRequest(
  partition: KnownQueue,
  { parents, ...rest }: PlaceStep,
  id: NamedRequestId,
): Request {
  const filter: FilterTerm[] = [{ kind: "place", parents }];
  if (rest.skipsParents) filter.push({ kind: "not-parent" });
  const step = { includesRunning: true, parents: parents.map(addressOf), ...rest };
  return cancelMatchingRequest(partition, step, filter, id);
}

function addressOf({ group, queueId, sequence }: ParentAddress): Address {
  return { group, queue: queueId, sequence };
}

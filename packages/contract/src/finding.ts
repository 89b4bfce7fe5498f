/**
 * A finding is the server's verdict on one aspect of a node or a queue. `kqueuey doctor` and the console show findings,
 * and the alerts fire on them, so the three always agree. A server that is sick may report nothing, so the absence of
 * findings means that the health is unknown.
 */
import { create } from "@bufbuild/protobuf";
import { type Finding as FindingMessage, FindingSchema } from "./gen/kqueuey/v1/finding_pb.ts";

/** `ok` for a check that has passed and for a note. The others decide the exit code of `kqueuey doctor`. */
export type FindingSeverity = "ok" | "warning" | "critical";

/** The result of one check. finding.proto describes the fields. */
export interface Finding {
  readonly kind: string;
  readonly severity: FindingSeverity;
  readonly subject: string;
  readonly what: string;
  /** The recommended next step. An `ok` finding that has one is a note, which may need no action. */
  readonly next?: string;
  /** The length of the period, ending now, on which the verdict rests. */
  readonly evidenceMs: number;
}

/** Converts a finding to its protobuf message. */
export function toFindingMessage({ evidenceMs, ...finding }: Finding): FindingMessage {
  return create(FindingSchema, { ...finding, evidenceMs: BigInt(Math.round(evidenceMs)) });
}

/** Converts a protobuf message to a finding. An unknown severity, which a newer node may report, is a warning. */
export function fromFindingMessage(message: FindingMessage): Finding {
  const { kind, severity, subject, what, next, evidenceMs } = message;
  return {
    kind,
    severity: severity === "ok" || severity === "critical" ? severity : "warning",
    subject,
    what,
    ...(next !== "" && { next }),
    evidenceMs: Number(evidenceMs),
  };
}

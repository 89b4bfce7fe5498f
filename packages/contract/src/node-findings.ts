/** The response of `GET /findings`, in which a node judges its own health. `kqueuey doctor` and the console read it. */
import { fromJson, type JsonValue } from "@bufbuild/protobuf";
import { type Diagnosis, toDiagnosis } from "./diagnosis.ts";
import { type Finding, fromFindingMessage } from "./finding.ts";
import { FindingSchema } from "./gen/kqueuey/v1/finding_pb.ts";
import { isRecord } from "./unknown-values.ts";

/** The path of the endpoint. With `?node=ID`, any node forwards the request to that node. */
export const FINDINGS_PATH = "/findings";

/** A node that has run for less than this has not yet seen enough to find a slow disk or a stalling event loop. */
export const FULL_EVIDENCE_MS = 300_000;

/** What a node reports about itself. The optional fields need the right `metrics`. */
export interface NodeFindings {
  /** The results of all checks that had something to measure, including those that have passed. */
  readonly findings: readonly Finding[];
  /** The details of the node's conditions, and the queues that are polled although they do not exist. */
  readonly diagnoses?: readonly Diagnosis[];
  /** The part of the last 5 to 15 seconds in which the node's event loop was busy. */
  readonly loopUtilization?: number | undefined;
}

/** Parses a response. Returns undefined unless it has findings, because their absence does not mean health. */
export function parseNodeFindings(text: string): NodeFindings | undefined {
  try {
    const body: JsonValue = JSON.parse(text);
    if (typeof body !== "object" || body === null || Array.isArray(body)) return undefined;
    const { findings, diagnoses, loopUtilization } = body;
    if (!Array.isArray(findings) || findings.length === 0) return undefined;
    const options = { ignoreUnknownFields: true };
    return {
      findings: findings.map((each) => fromFindingMessage(fromJson(FindingSchema, each, options))),
      ...(Array.isArray(diagnoses) && {
        diagnoses: diagnoses.flatMap((each) => (isRecord(each) ? toDiagnosis(each) : [])),
      }),
      ...(typeof loopUtilization === "number" && { loopUtilization }),
    };
  } catch {
    return undefined;
  }
}

/** Returns the finding for a reachable node whose findings could not be read. `why` is the failure of the request. */
export function unknownHealth(node: number, why: string): Finding {
  return {
    kind: "health.unknown",
    severity: "warning",
    subject: `node ${node}`,
    what: `could not be judged, because it reported no findings (${why})`,
    next: "nodes report findings from release 2.1.0, so finish any upgrade; otherwise check its log output",
    evidenceMs: 0,
  };
}

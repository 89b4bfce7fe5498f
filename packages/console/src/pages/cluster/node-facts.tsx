/** The details of one node on the cluster page: its state, checks, version, disk, certificate and addresses. */
import {
  describeCondition,
  escapeDisplayControls,
  type Finding,
  type NodeStatus,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Fact } from "../../components/fact.tsx";
import { bytes, duration } from "../../text/format.ts";
import { hostOf, stateOf } from "./cluster-diagram.tsx";

interface NodeFactsProps {
  readonly node: NodeStatus;
  readonly leading: NodeStatus | undefined;
  /** Undefined while they are unknown. */
  readonly findings: readonly Finding[] | undefined;
}

/** Shows what a node reports about itself. An unreachable node reports nothing. */
export function NodeFacts({ node, leading, findings }: NodeFactsProps): ReactNode {
  const { certificateEndsAtMs, clientUrl, conditions, peerAddress, version, zone } = node;
  return (
    <dl className="facts facts--close">
      <Fact name="State">
        {stateOf(node, leading)}
        {conditions.map((condition) => (
          <span
            key={condition}
            className={`member__condition severity--${describeCondition(condition).severity}`}
          >
            {describeCondition(condition).summary}
          </span>
        ))}
      </Fact>
      <Fact name="Checks">
        {findings === undefined ? "unknown" : <Checks findings={findings} />}
      </Fact>
      {zone !== "" && <Fact name="Zone">{zone}</Fact>}
      {version !== "" && <Fact name="Version">{version}</Fact>}
      <Disk {...node} />
      {certificateEndsAtMs !== undefined && (
        <Fact name="Certificate">{expiryText(Number(certificateEndsAtMs))}</Fact>
      )}
      <Fact name="Client address">
        {clientUrl === "" ? (
          "unknown"
        ) : (
          <a href={`${clientUrl}/console/cluster`}>{hostOf(clientUrl)}</a>
        )}
      </Fact>
      <Fact name="Peer address">{peerAddress}</Fact>
    </dl>
  );
}

/** Lists a node's problems and notes, and counts the checks that have passed. */
function Checks({ findings }: { readonly findings: readonly Finding[] }): ReactNode {
  const passed = findings.filter(({ severity, next }) => severity === "ok" && next === undefined);
  const [first] = passed;
  return (
    <>
      {first === undefined
        ? "unknown"
        : `${passed.length} passed, observed for ${duration(first.evidenceMs)}`}
      {findings
        .filter((finding) => !passed.includes(finding))
        .map(({ severity, what, next }) => (
          <span key={what} className={`member__condition severity--${severity}`} title={next}>
            {escapeDisplayControls(what)}
          </span>
        ))}
    </>
  );
}

function Disk({ diskBytes, diskFreeBytes }: NodeStatus): ReactNode {
  if (diskBytes === undefined || diskFreeBytes === undefined) return null;
  const all = Number(diskBytes);
  const free = Number(diskFreeBytes);
  return (
    <Fact name="Disk">
      {bytes(free)} free of {bytes(all)}
      <meter min={0} max={Math.max(1, all)} value={all - free} aria-label="Disk in use" />
    </Fact>
  );
}

function expiryText(atMs: number): string {
  const leftMs = atMs - Date.now();
  return leftMs > 0 ? `expires in ${duration(leftMs)}` : "expired";
}

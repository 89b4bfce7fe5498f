/** The placement panel of the cluster page: which nodes hold and lead each data group, and the moves in progress. */
import {
  dataGroupsOf,
  describeGroup,
  type GroupSummary,
  type StatusResponse,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { usePolling } from "../../api/live.ts";
import { getPlan } from "../../api/members.ts";
import { ScrollableTable } from "../../components/scrollable-table.tsx";
import { sentence } from "../../text/format.ts";

const PLAN_EVERY_MS = 2_000;
const STEPS_SHOWN = 5;

const REPLICA_STATES = {
  leader: "leader",
  follower: "follower",
  joining: "being copied",
  leaving: "being removed",
  unready: "not ready",
} as const;

type ReplicaState = keyof typeof REPLICA_STATES;

/** Shows a table with one row per data group and one column per node. */
export function Placement({ status }: { readonly status: StatusResponse }): ReactNode {
  const { nodes } = status;
  return (
    <section className="panel" aria-labelledby="placement">
      <div className="panel__head">
        <h2 id="placement">Placement</h2>
        <ul className="placement__legend" aria-hidden="true">
          {Object.entries(REPLICA_STATES).map(([state, label]) => (
            <li key={state}>
              <span className={`replica replica--${state}`} />
              {label}
            </li>
          ))}
        </ul>
      </div>
      <ScrollableTable className="placement">
        <thead>
          <tr>
            <th scope="col">Group</th>
            {nodes.map(({ id, healthy }) => (
              <th key={id} scope="col" className={healthy ? "" : "severity--critical"}>
                Node {id}
                {!healthy && <span className="unseen"> (unreachable)</span>}
              </th>
            ))}
            <th scope="col">State</th>
          </tr>
        </thead>
        <tbody>
          {dataGroupsOf(status).map((group) => (
            <tr key={group.id}>
              <th scope="row">{group.id}</th>
              {nodes.map(({ id }) => (
                <td key={id}>
                  <Replica state={replicaStateOf(group, id)} />
                </td>
              ))}
              <td className={stateClassOf(group)}>{describeGroup(group)}</td>
            </tr>
          ))}
        </tbody>
      </ScrollableTable>
      <p className="panel__foot quiet">
        Each queue is stored in one group. A group works while a majority of its replicas does.
      </p>
      <NextSteps />
    </section>
  );
}

/**
 * Lists what the planner does next, and when it replaces the nodes that are down. It shows nothing to an access key
 * without the right `admin`.
 */
function NextSteps(): ReactNode {
  const { value: plan, problem } = usePolling(getPlan, PLAN_EVERY_MS, { hasFigures: false });
  if (plan === undefined || problem !== undefined) return null;
  const steps = [...new Set(plan.next.map(({ description }) => description))];
  return (
    <>
      {plan.down?.map(({ node, description }) => (
        <p key={node} className="panel__foot">
          {sentence(description)}
        </p>
      ))}
      {plan.stopped && (
        <p className="panel__foot severity--warning">
          Replicas are not being moved or restored until you run{" "}
          <code>kqueuey cluster plan --resume</code>.
        </p>
      )}
      {steps.length > 0 && (
        <div className="panel__foot">
          <strong>Next steps</strong>
          <ol className="quiet placement__steps">
            {steps.slice(0, STEPS_SHOWN).map((step) => (
              <li key={step}>{step}</li>
            ))}
          </ol>
          {steps.length > STEPS_SHOWN && (
            <p className="quiet">
              <code>kqueuey cluster plan</code> lists more.
            </p>
          )}
        </div>
      )}
    </>
  );
}

function Replica({ state }: { readonly state: ReplicaState | undefined }): ReactNode {
  if (state === undefined) return null;
  const label = REPLICA_STATES[state];
  return (
    <span className={`replica replica--${state}`} role="img" aria-label={label} title={label} />
  );
}

function replicaStateOf(group: GroupSummary, node: number): ReplicaState | undefined {
  if (!group.replicas.includes(node)) return undefined;
  if (group.leader === node) return "leader";
  if (group.leaving.includes(node)) return "leaving";
  if (group.joining.includes(node)) return "joining";
  return group.ready.includes(node) ? "follower" : "unready";
}

function stateClassOf({
  hasQuorum,
  isFounding,
  leader,
  ready,
  replicasWanted,
}: GroupSummary): string {
  if (isFounding) return "quiet";
  if (!hasQuorum) return "severity--critical";
  return leader === undefined || ready.length < replicasWanted ? "severity--warning" : "quiet";
}

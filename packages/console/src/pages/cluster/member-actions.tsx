/** The buttons that transfer leadership to a member, drain it or remove it. */

import { Toast } from "@base-ui/react/toast";
import { type ReactNode, useState } from "react";
import { changeMember, type Member, planRemoval, type RemovalPlan } from "../../api/members.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import { count, plural, sentence } from "../../text/format.ts";
import { actionsFor, type MemberAction } from "./available-actions.ts";

interface MemberActionsProps {
  readonly member: Member;
  readonly members: readonly Member[];
  readonly onChange: () => void;
}

const REMOVAL_PENDING = {
  title: "The removal continues in the background",
  description: "Keep the node running until it stops by itself.",
};

/** Shows a member's actions. An action that is unsafe now is disabled, with the reason. */
export function MemberActions({ member, members, onChange }: MemberActionsProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isRemoving, setRemoving] = useState(false);
  /** The result of the dry run. It is kept while the confirmation dialog closes. */
  const [plan, setPlan] = useState<RemovalPlan>();
  const [isBusy, setBusy] = useState(false);
  const actions = actionsFor(member, members);
  const name = `node ${member.id}`;

  const run = async (work: () => Promise<void>): Promise<void> => {
    setBusy(true);
    try {
      await work();
    } catch (error) {
      toasts.add(errorToastOf(error, "The action failed"));
    }
    setBusy(false);
  };
  const perform = ({ request, successText }: MemberAction): Promise<void> =>
    run(async () => {
      const state = await changeMember(request).finally(onChange);
      toasts.add(state === "done" ? { title: successText } : REMOVAL_PENDING);
    });
  const confirmRemoval = (): Promise<void> =>
    run(async () => {
      setPlan(await planRemoval(member.id));
      setRemoving(true);
    });
  const remove = actions.find(({ request }) => request.action === "remove");

  return (
    <div className="member__actions">
      <div className="member__buttons">
        {actions.map((action) => (
          <button
            key={action.label}
            type="button"
            className="button button--small"
            disabled={isBusy || action.disabledReason !== undefined}
            onClick={() => void (action === remove ? confirmRemoval() : perform(action))}
          >
            {action.label}
          </button>
        ))}
      </div>
      {actions.map(
        ({ label, disabledReason }) =>
          disabledReason !== undefined && <p key={label}>{disabledReason}</p>,
      )}
      {remove !== undefined && (
        <ConfirmByName
          isOpen={isRemoving}
          onClose={() => setRemoving(false)}
          name={name}
          title={`Remove ${name}`}
          text={plan === undefined ? "" : describe(plan)}
          action="Remove node"
          onConfirm={() => perform(remove)}
        />
      )}
    </div>
  );
}

function describe({ does, votersAfter, mayFailAfter }: RemovalPlan): string {
  const left = `${plural(votersAfter, "voter")} will remain`;
  const spare = mayFailAfter === 0 ? "none" : count(mayFailAfter);
  return `${sentence(does)} ${left}, and ${spare} may fail without an interruption.`;
}

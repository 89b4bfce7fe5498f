/** The buttons that transfer leadership to a member, drain it or remove it. */

import { Toast } from "@base-ui/react/toast";
import { errorMessage } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import {
  changeMember,
  type Member,
  MemberRequestError,
  planRemoval,
  type RemovalPlan,
} from "../../api/members.ts";
import { type ErrorToast, errorToast } from "../../api/problem.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import { count, plural, sentence } from "../../text/format.ts";
import { actionsFor, type MemberAction } from "./available-actions.ts";

interface MemberActionsProps {
  readonly member: Member;
  readonly members: readonly Member[];
  readonly onChange: () => void;
}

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
      toasts.add(toastOf(error));
    }
    setBusy(false);
  };
  const perform = ({ request, successText }: MemberAction): Promise<void> =>
    run(async () => {
      await changeMember(request).finally(onChange);
      toasts.add({ title: successText });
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

function toastOf(error: unknown): ErrorToast {
  const isOutcomeUnknown = error instanceof MemberRequestError && error.isOutcomeUnknown;
  const why = errorMessage(error);
  return errorToast(isOutcomeUnknown, "The action failed", why);
}

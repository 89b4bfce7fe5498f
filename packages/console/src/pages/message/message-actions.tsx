/** The buttons of the message page, which cancel, reschedule or redrive the message. */

import { Toast } from "@base-ui/react/toast";
import { cancelWholeFlow, describeChildrenAmong } from "@kqueuey/client/shared";
import { RELAXED_LIMITS, toDelayFields } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { jobApi } from "../../api/clients.ts";
import { errorToast, errorToastOf } from "../../api/problem.ts";
import { Confirm } from "../../components/confirm.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Check, Duration, Field, Form, optionalDurationIn } from "../../components/form.tsx";
import { Icon } from "../../components/icon.tsx";
import { Link } from "../../components/link.tsx";
import { INCOMPLETE_WARNING } from "../../messages/bulk-change.ts";
import { whyUnchanged } from "../../messages/outcomes.ts";
import { goTo } from "../../routes.ts";
import { plural } from "../../text/format.ts";
import type { MessageChoices } from "./message-choices.ts";

interface ActionProps {
  readonly id: string;
  readonly choices: MessageChoices;
  readonly onChange: () => void;
}

/** Offers redrive and delete for a dead letter, and reschedule and cancel for any other message. */
export function MessageActions(props: ActionProps): ReactNode {
  const { queue, isDeadLetter, isClosed, source, disabledReason } = props.choices;
  return (
    <div className="message-actions">
      <div className="buttons">
        {!isDeadLetter && !isClosed && <Reschedule {...props} />}
        {source !== undefined && <Redrive {...props} source={source} />}
        <Cancel {...props} />
      </div>
      {isDeadLetter && source === undefined && (
        <p className="quiet">
          To redrive it, choose “From deleted queues” in the{" "}
          <Link to={{ page: "queue", queue, tab: "dead-letters" }}>dead letters of {queue}</Link>.
        </p>
      )}
      {disabledReason !== undefined && <p className="quiet">{disabledReason}</p>}
    </div>
  );
}

function Redrive({ id, choices, source, onChange }: ActionProps & { source: string }): ReactNode {
  const toasts = Toast.useToastManager();
  const [isBusy, setBusy] = useState(false);
  const redrive = async (): Promise<void> => {
    setBusy(true);
    try {
      const { outcome } = await jobApi.retryMessage({ queue: choices.queue, messageId: id });
      const reason = whyUnchanged(outcome);
      if (reason === undefined) {
        toasts.add({ title: "Message redriven", description: `It returns to ${source}.` });
        goTo({ page: "message", queue: source, id });
      } else toasts.add(errorToast("Message not redriven", reason));
    } catch (error) {
      toasts.add(errorToastOf(error, "Message not redriven"));
    }
    setBusy(false);
    onChange();
  };
  return (
    <button
      type="button"
      className="button"
      disabled={isBusy || choices.disabledReason !== undefined}
      onClick={() => void redrive()}
    >
      <Icon name="retry" />
      Redrive
    </button>
  );
}

function Reschedule({ id, choices, onChange }: ActionProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  const close = (): void => setOpen(false);
  const reschedule = async (form: FormData): Promise<string | undefined> => {
    const delayMs =
      optionalDurationIn(form, "delay", "Delay", RELAXED_LIMITS.messageDelayMs) ?? "Enter a delay.";
    if (typeof delayMs === "string") return delayMs;
    const acceptIncomplete = form.has("accept-incomplete");
    if (choices.waitsForChildren && !acceptIncomplete)
      return "Accept incomplete work to reschedule a parent that waits for its children.";
    const target = { case: "messageId", value: id } as const;
    const { outcome } = await jobApi.rescheduleMessage({
      queue: choices.queue,
      target,
      acceptIncomplete,
      ...toDelayFields(delayMs),
    });
    onChange();
    const reason = whyUnchanged(outcome);
    if (reason !== undefined) return reason;
    toasts.add({ title: "Message rescheduled" });
    close();
    return undefined;
  };
  return (
    <>
      <button
        type="button"
        className="button"
        disabled={choices.disabledReason !== undefined}
        onClick={() => setOpen(true)}
      >
        <Icon name="clock" />
        Reschedule …
      </button>
      <Dialog isOpen={isOpen} onClose={close} title="Reschedule the message">
        <Form action="Reschedule" onSubmit={reschedule} onCancel={close}>
          <Field
            label="Delay"
            hint="Counted from now. Even with 0, the message still waits for a pause, hold or limit of its group or queue."
          >
            <Duration name="delay" ms={0} />
          </Field>
          {choices.waitsForChildren && (
            <Check
              name="accept-incomplete"
              label="Accept incomplete work"
              hint={INCOMPLETE_WARNING}
              isChecked={false}
            />
          )}
        </Form>
      </Dialog>
    </>
  );
}

function Cancel({ id, choices, onChange }: ActionProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  const running = choices.isRunning === true;
  const [verb, done] = choices.isDeadLetter ? ["Delete", "deleted"] : ["Cancel", "cancelled"];
  const cancel = async (form: FormData): Promise<string | undefined> => {
    const target = { case: "messageId", value: id } as const;
    if (form.has("descendants")) {
      const { outcome, descendants } = await cancelWholeFlow(target, (next) =>
        jobApi.cancelFlow({ queue: choices.queue, target: next }),
      ).finally(onChange);
      const description = `It had ${plural(descendants, "unfinished descendant")}.`;
      // Someone else may have cancelled the parent alone in the meantime.
      const reason = outcome === "gone" && descendants > 0 ? undefined : whyUnchanged(outcome);
      if (reason === undefined) toasts.add({ title: "Flow cancelled", description });
      return reason;
    }
    const { outcome } = await jobApi.cancelMessage({ queue: choices.queue, target, running });
    onChange();
    const reason = whyUnchanged(outcome);
    if (reason === undefined) toasts.add({ title: `Message ${done}` });
    return reason;
  };
  return (
    <>
      <button
        type="button"
        className="button"
        disabled={choices.disabledReason !== undefined && !running}
        onClick={() => setOpen(true)}
      >
        <Icon name="trash" />
        {verb} …
      </button>
      <Confirm
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        title={`${verb} the message`}
        text={describeCancellation(choices)}
        action={`${verb} message`}
        onConfirm={cancel}
      >
        {choices.waitsForChildren && (
          <Check
            name="descendants"
            label="Also cancel its descendants"
            hint="Removes its children and theirs, in every queue and stage. That includes running jobs and dead letters."
            isChecked={choices.isClosed === true}
          />
        )}
      </Confirm>
    </>
  );
}

function describeCancellation({ isRunning, waitsForChildren, hasParent }: MessageChoices): string {
  return [
    isRunning
      ? "The worker is asked to stop, and the message is not delivered again."
      : "The message is removed and cannot be restored.",
    waitsForChildren && "Its children keep running, unless you cancel them too.",
    hasParent && describeChildrenAmong([{ job: { hasParent } }]),
  ]
    .filter(Boolean)
    .join(" ");
}

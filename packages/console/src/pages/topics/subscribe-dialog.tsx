/** The dialog that subscribes a queue to a topic, or edits a subscription. */
import { Toast } from "@base-ui/react/toast";
import type { Subscription } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { topicApi } from "../../api/clients.ts";
import { Dialog } from "../../components/dialog.tsx";
import { EditForm } from "../../components/edit-form.tsx";
import { Check, Field, Form, textIn } from "../../components/form.tsx";
import { QueueInput } from "../../components/queue-input.tsx";

interface SubscribeDialogProps {
  readonly topic: string;
  /** Undefined for a new subscription. */
  readonly edited: Subscription | undefined;
  readonly onClose: () => void;
}

/** Edits the settings of one subscription. It refuses to replace a subscription that the user did not open. */
export function SubscribeDialog({ topic, edited, onClose }: SubscribeDialogProps): ReactNode {
  const toasts = Toast.useToastManager();
  const subscribe = async (form: FormData, queue: string): Promise<undefined> => {
    await topicApi.subscribe({
      topic,
      queue,
      filter: textIn(form, "filter").trim(),
      filterScope: textIn(form, "scope"),
      deadLetterQueue: textIn(form, "dead-letter-queue").trim(),
      envelope: form.has("envelope"),
    });
    toasts.add({ title: edited === undefined ? `${queue} subscribed` : "Subscription saved" });
  };
  const create = async (form: FormData): Promise<string | undefined> => {
    const queue = textIn(form, "queue").trim();
    if ((await readSubscription(topic, queue)) !== undefined)
      return `${queue} is already subscribed. Choose Edit in its menu to change the subscription.`;
    await subscribe(form, queue);
    onClose();
    return undefined;
  };
  const title = edited === undefined ? `Subscribe to ${topic}` : `Subscription of ${edited.queue}`;
  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={title}
      text="It applies to the messages that are published from now on."
    >
      {edited === undefined ? (
        <Form action="Subscribe" onSubmit={create} onCancel={onClose}>
          <Field label="Queue">
            <QueueInput name="queue" />
          </Field>
          <Fields edited={undefined} />
        </Form>
      ) : (
        <EditForm
          value={edited}
          reread={async () =>
            (await readSubscription(topic, edited.queue)) ??
            `${edited.queue} has been unsubscribed. Nothing was saved.`
          }
          onSave={(form) => subscribe(form, edited.queue)}
          onClose={onClose}
        >
          {(subscription) => <Fields edited={subscription} />}
        </EditForm>
      )}
    </Dialog>
  );
}

async function readSubscription(topic: string, queue: string): Promise<Subscription | undefined> {
  const { subscriptions } = await topicApi.describeTopic({ topic });
  return subscriptions.find((each) => each.queue === queue && !each.isDraining);
}

function Fields({ edited }: Pick<SubscribeDialogProps, "edited">): ReactNode {
  return (
    <>
      <Field
        label="Filter"
        hint={
          'The accepted values, such as {"country": ["DE", "FR"]}. Leave it empty for all messages.'
        }
      >
        <textarea
          name="filter"
          rows={4}
          spellCheck={false}
          className="code"
          defaultValue={edited?.filter}
        />
      </Field>
      <Field label="Apply the filter to">
        <select name="scope" defaultValue={edited?.filterScope ?? "body"}>
          <option value="body">The JSON body</option>
          <option value="attributes">The attributes</option>
        </select>
      </Field>
      <Field
        label="Dead-letter queue"
        hint="Without one, a copy that cannot be delivered becomes a dead letter of the queue, or waits."
      >
        <QueueInput name="dead-letter-queue" defaultValue={edited?.deadLetterQueue} />
      </Field>
      <Check
        name="envelope"
        label="SNS envelope"
        hint="Wraps each message in the JSON document that consumers of Amazon SNS expect."
        isChecked={edited?.envelope ?? false}
      />
    </>
  );
}

/** The dialog that creates a queue. */
import { Toast } from "@base-ui/react/toast";
import { isFifoQueueName } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Field, Form, textIn } from "../../components/form.tsx";
import { goTo } from "../../routes.ts";
import { AttributeFields, attributesIn } from "./attributes.tsx";

interface CreateQueueProps {
  readonly isOpen: boolean;
  readonly onClose: () => void;
}

/** Creates a queue and then navigates to its page. */
export function CreateQueue({ isOpen, onClose }: CreateQueueProps): ReactNode {
  const toasts = Toast.useToastManager();
  const create = async (form: FormData): Promise<string | undefined> => {
    const name = textIn(form, "name").trim();
    if (name === "") return "Enter a queue name.";
    const attributes = attributesIn(form);
    if (typeof attributes === "string") return attributes;
    const isFifo = form.get("fifo") !== null;
    const queue = isFifo && !isFifoQueueName(name) ? `${name}.fifo` : name;
    const fifo = { fifo: { contentBasedDeduplication: true } };
    const { created } = await queueApi.createQueue({
      queue,
      attributes: isFifoQueueName(queue) ? { ...attributes, ...fifo } : attributes,
    });
    toasts.add({ title: created ? `Queue ${queue} created` : `Queue ${queue} already exists` });
    onClose();
    goTo({ page: "queue", queue, tab: "now" });
    return undefined;
  };
  return (
    <Dialog isOpen={isOpen} onClose={onClose} title="New queue">
      <Form action="Create queue" onSubmit={create} onCancel={onClose}>
        <Name />
        <details className="more">
          <summary>Timeouts and dead-letter queue</summary>
          <div className="form__fields">
            <AttributeFields />
          </div>
        </details>
      </Form>
    </Dialog>
  );
}

function Name(): ReactNode {
  const [isFifo, setFifo] = useState(false);
  return (
    <>
      <Field
        label="Name"
        hint={`Letters, digits, hyphens and underscores${isFifo ? "; .fifo is added" : ""}.`}
      >
        <input name="name" spellCheck={false} autoComplete="off" autoCapitalize="none" />
      </Field>
      <label className="check">
        <input
          type="checkbox"
          name="fifo"
          checked={isFifo}
          onChange={({ target }) => setFifo(target.checked)}
        />
        <span>
          FIFO
          <small>Messages of one group are delivered in order, and duplicates are dropped.</small>
        </span>
      </label>
    </>
  );
}

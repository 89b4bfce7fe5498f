/** The dialog that creates a queue. */
import { Toast } from "@base-ui/react/toast";
import { isFifoQueueName } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { AttributeFields, attributesIn } from "../../attributes/attributes.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Field, Form, textIn } from "../../components/form.tsx";
import { goTo } from "../../routes.ts";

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
    const queue = form.get("fifo") !== null && !isFifoQueueName(name) ? `${name}.fifo` : name;
    const contentBasedDeduplication = form.get("by-body") !== null;
    const fifo = isFifoQueueName(queue)
      ? { deduplicationScope: "queue", contentBasedDeduplication }
      : undefined;
    const attributes = attributesIn(form, undefined, fifo);
    if (typeof attributes === "string") return attributes;
    const { created } = await queueApi.createQueue({
      queue,
      attributes: fifo === undefined ? attributes : { fifo, ...attributes },
    });
    toasts.add({ title: created ? `Queue ${queue} created` : `Queue ${queue} already exists` });
    onClose();
    goTo({ page: "queue", queue, tab: "now" });
    return undefined;
  };
  return (
    <Dialog isOpen={isOpen} onClose={onClose} title="New queue">
      <Form action="Create queue" onSubmit={create} onCancel={onClose}>
        <Fields />
      </Form>
    </Dialog>
  );
}

function Fields(): ReactNode {
  const [isFifo, setFifo] = useState(false);
  const [hasFifoName, setFifoName] = useState(false);
  return (
    <>
      <Field
        label="Name"
        hint={`Letters, digits, hyphens and underscores${isFifo ? "; .fifo is added" : ""}.`}
      >
        <input
          name="name"
          spellCheck={false}
          autoComplete="off"
          autoCapitalize="none"
          onChange={({ target }) => setFifoName(isFifoQueueName(target.value.trim()))}
        />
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
          <small>Messages of one group are delivered in order.</small>
        </span>
      </label>
      {(isFifo || hasFifoName) && (
        <label className="check">
          <input type="checkbox" name="by-body" />
          <span>
            Deduplicate by body
            <small>
              Drops a message whose body was sent in the last five minutes, in any group.
            </small>
          </span>
        </label>
      )}
      <details className="more">
        <summary>Timeouts, attempts and partitions</summary>
        <div className="form__fields">
          <AttributeFields isFifo={isFifo || hasFifoName} />
        </div>
      </details>
    </>
  );
}

/** The form control for the name of an existing queue. */
import { type InputHTMLAttributes, type ReactNode, useCallback, useId, useState } from "react";
import { queueApi } from "../api/clients.ts";
import { usePolling } from "../api/live.ts";
import { useDebounced } from "./search-field.tsx";

const SUGGESTIONS_MAX = 20;
const SUGGESTIONS_REFRESH_MS = 60_000;

/** A text field that suggests the queues whose names start with its text. */
export function QueueInput(props: InputHTMLAttributes<HTMLInputElement>): ReactNode {
  const id = useId();
  const [typed, setTyped] = useState("");
  const prefix = useDebounced(typed.trim());
  const load = useCallback(
    (signal: AbortSignal) => queueApi.listQueues({ prefix, limit: SUGGESTIONS_MAX }, { signal }),
    [prefix],
  );
  const { value } = usePolling(load, SUGGESTIONS_REFRESH_MS, { hasFigures: false });
  return (
    <>
      <input
        {...props}
        list={id}
        onChange={({ target }) => setTyped(target.value)}
        autoComplete="off"
        autoCapitalize="none"
        spellCheck={false}
      />
      <datalist id={id}>
        {value?.queues.map((queue) => (
          <option key={queue} value={queue} />
        ))}
      </datalist>
    </>
  );
}

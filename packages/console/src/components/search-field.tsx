/** A search field, and a hook that waits for a pause in typing before a search goes to the node. */
import { type ReactNode, useEffect, useState } from "react";
import { Icon } from "./icon.tsx";

const TYPING_PAUSE_MS = 250;

interface SearchFieldProps {
  /** The placeholder and the accessible name. */
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/** Renders a search field with an icon. */
export function SearchField({ label, value, onChange }: SearchFieldProps): ReactNode {
  return (
    <label className="search">
      <Icon name="search" />
      <span className="unseen">{label}</span>
      <input
        type="search"
        placeholder={label}
        value={value}
        autoComplete="off"
        spellCheck={false}
        onChange={({ target }) => onChange(target.value)}
      />
    </label>
  );
}

/** Returns the text as it was at the last pause in typing. */
export function useDebounced(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

/** The KQueuey logo. */
import type { ReactNode } from "react";

/** Draws the logo: three lines that stand for queued messages. */
export function Logo(): ReactNode {
  return (
    <svg className="mark" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M8 10h10M8 16h16M8 22h7" />
    </svg>
  );
}

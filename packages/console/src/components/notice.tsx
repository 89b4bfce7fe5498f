/**
 * Components that show health findings (problems with advice) and placeholders for empty, loading and failed content.
 */
import type { ReactNode } from "react";
import { useCluster } from "../api/cluster.ts";
import type { Problem } from "../api/problem.ts";
import { usePageStaleness } from "../api/staleness.ts";
import type { Finding } from "../health/findings.ts";
import { currentPath, pathOf } from "../routes.ts";
import { useStore } from "../store.ts";
import { Link } from "./link.tsx";

/**
 * Lists findings, each with its advice and a link to the page with details. A finding is withdrawn while its evidence
 * is stale. The evidence is the status for a finding about the cluster, and the page's figures for any other.
 */
export function Notices({ findings }: { readonly findings: readonly Finding[] }): ReactNode {
  const here = useStore(currentPath);
  const isStatusStale = useCluster().isStale;
  const isPageStale = usePageStaleness() !== undefined;
  const current = findings.filter(
    ({ route }) => !(route.page === "cluster" ? isStatusStale : isPageStale),
  );
  if (current.length === 0) return null;
  return (
    <ul className="notices" aria-label="What needs attention">
      {current.map(({ severity, title, facts, advice, route }) => (
        <li key={title} className={`notice notice--${severity}`}>
          <span className="notice__mark" aria-hidden="true" />
          <div>
            <p className="notice__title">
              {pathOf(route) === here ? title : <Link to={route}>{title}</Link>}
            </p>
            {facts !== undefined && <p>{facts}</p>}
            <p className="notice__advice">{advice}</p>
          </div>
        </li>
      ))}
    </ul>
  );
}

interface EmptyProps {
  readonly title: string;
  readonly children?: ReactNode;
}

/** A placeholder for missing content. */
export function Empty({ title, children }: EmptyProps): ReactNode {
  return (
    <div className="empty">
      <p className="empty__title">{title}</p>
      {children}
    </div>
  );
}

/** Takes the place of a list of queues if the access key may see none, because an empty list would be misleading. */
export function NoVisibleQueues(): ReactNode {
  return (
    <Empty title="Your access key may not see any queue">
      <p>Sign in with a key that has a right on queues, such as watch.</p>
    </Empty>
  );
}

interface LoadingProps {
  /** The text to show while loading. */
  readonly text: string;
  readonly problem: Problem | undefined;
}

/** A placeholder for content that has not loaded: the loading text, or the error. */
export function Loading({ text, problem }: LoadingProps): ReactNode {
  return problem === undefined ? <Empty title={text} /> : <LoadError problem={problem} />;
}

/** Shows why content could not be loaded. */
export function LoadError({ problem }: { readonly problem: Problem }): ReactNode {
  const title = TITLES[problem.kind] ?? "This could not be loaded";
  return (
    <div className="empty" role="status">
      <p className="empty__title">{title}</p>
      <p>{problem.message}</p>
    </div>
  );
}

const TITLES: Partial<Record<Problem["kind"], string>> = {
  retry: "Temporarily unavailable",
  unreachable: "No response",
  "no-queue": "Queue not found",
  "no-topic": "Topic not found",
  denied: "Access denied",
  unsupported: "Not supported by this node",
};

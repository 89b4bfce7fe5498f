/** The navigation bar and layout that surround every page of the console. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import type { ReactNode } from "react";
import { accessKey } from "../api/clients.ts";
import { useCluster } from "../api/cluster.ts";
import { usePageStaleness } from "../api/staleness.ts";
import { Icon, type IconName } from "../components/icon.tsx";
import { Link } from "../components/link.tsx";
import type { Route } from "../routes.ts";
import { useStore } from "../store.ts";
import { THEMES, type Theme, theme } from "../theme.ts";
import { ConnectionBanner } from "./connection-banner.tsx";
import { FindBox } from "./find-box.tsx";
import { KeyScopeNote } from "./key-scope-note.tsx";
import { Logo } from "./logo.tsx";

interface Section {
  readonly route: Route;
  readonly name: string;
  readonly icon: IconName;
  readonly pages: readonly Route["page"][];
}

const SECTIONS: readonly Section[] = [
  { route: { page: "overview" }, name: "Overview", icon: "overview", pages: ["overview"] },
  {
    route: { page: "queues" },
    name: "Queues",
    icon: "queues",
    pages: ["queues", "queue", "message"],
  },
  { route: { page: "workers" }, name: "Workers", icon: "workers", pages: ["workers"] },
  { route: { page: "topics" }, name: "Topics", icon: "topics", pages: ["topics", "topic"] },
  { route: { page: "schedules" }, name: "Schedules", icon: "clock", pages: ["schedules"] },
  { route: { page: "cluster" }, name: "Cluster", icon: "cluster", pages: ["cluster"] },
];

interface ShellProps {
  readonly route: Route;
  readonly children: ReactNode;
}

/** Renders the navigation, the cluster id, the theme switch and the connection banner around a page. */
export function Shell({ route, children }: ShellProps): ReactNode {
  const { value: status } = useCluster();
  const isStale = usePageStaleness() !== undefined;
  return (
    <div className="shell">
      <a className="skip" href="#main">
        Skip to content
      </a>
      <header className="shell__bar">
        <Link to={{ page: "overview" }} className="shell__home">
          <Logo />
          <span className="shell__product">KQueuey</span>
          <span className="shell__cluster">{status?.clusterId}</span>
        </Link>
        <FindBox route={route} />
        <nav aria-label="Console" className="shell__nav">
          {SECTIONS.map(({ route: to, name, icon, pages }) => (
            <Link key={name} to={to} aria-current={pages.includes(route.page) ? "page" : undefined}>
              <Icon name={icon} />
              {name}
            </Link>
          ))}
        </nav>
        <div className="shell__foot">
          <Themes />
          <SignOut />
        </div>
      </header>
      <div className="shell__body">
        <ConnectionBanner />
        <main id="main" className={isStale ? "stale" : undefined}>
          {children}
          {route.page !== "cluster" && <KeyScopeNote />}
        </main>
      </div>
    </div>
  );
}

const THEME_NAMES: Readonly<Record<Theme, string>> = {
  system: "System default",
  light: "Light",
  dark: "Dark",
};

function Themes(): ReactNode {
  const now = useStore(theme);
  const choose = (names: readonly string[]): void => {
    const next = THEMES.find((name) => name === names[0]);
    if (next !== undefined) theme.set(next);
  };
  return (
    <ToggleGroup className="themes" aria-label="Theme" value={[now]} onValueChange={choose}>
      {THEMES.map((name) => (
        <Toggle key={name} value={name} aria-label={THEME_NAMES[name]} title={THEME_NAMES[name]}>
          <Icon name={name} />
        </Toggle>
      ))}
    </ToggleGroup>
  );
}

/** Forgets the key. The reload also discards all data that was loaded with it. */
function signOut(): void {
  accessKey.set(undefined);
  location.reload();
}

function SignOut(): ReactNode {
  const key = useStore(accessKey);
  if (key === undefined) return null;
  return (
    <button type="button" className="shell__out" onClick={signOut} title={`Sign out ${key.id}`}>
      <Icon name="out" />
      Sign out
    </button>
  );
}

/** The console's entry point: shows the sign-in form if needed, otherwise the page for the current URL. */
import { Toast } from "@base-ui/react/toast";
import { type ReactNode, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { ClusterContext, useClusterStatus } from "./api/cluster.ts";
import { access } from "./api/node.ts";
import { Cluster } from "./pages/cluster/cluster.tsx";
import { Message } from "./pages/message/message.tsx";
import { Overview } from "./pages/overview/overview.tsx";
import { Page } from "./pages/page.tsx";
import { Queue } from "./pages/queue/queue.tsx";
import { Queues } from "./pages/queues/queues.tsx";
import { Link } from "./parts/link.tsx";
import { Empty } from "./parts/notice.tsx";
import { Toasts } from "./parts/toasts.tsx";
import { currentPath, type Place, placeAt } from "./place.ts";
import { Shell } from "./shell/shell.tsx";
import { SignIn } from "./shell/sign-in.tsx";
import { useStore } from "./store.ts";

/** While sign-in is required no page is mounted, so no API calls are made. */
function Console(): ReactNode {
  return useStore(access) === "wants-key" ? <SignIn /> : <Pages />;
}

function Pages(): ReactNode {
  const place = placeAt(useStore(currentPath));
  const cluster = useClusterStatus();
  return (
    <ClusterContext value={cluster}>
      <Toast.Provider>
        <Shell place={place}>{pageOf(place)}</Shell>
        <Toasts />
      </Toast.Provider>
    </ClusterContext>
  );
}

function pageOf(place: Place): ReactNode {
  switch (place.page) {
    case "overview":
      return <Overview />;
    case "queues":
      return <Queues />;
    case "queue":
      return <Queue key={place.queue} {...place} />;
    case "message":
      return <Message key={place.id} {...place} />;
    case "cluster":
      return <Cluster />;
    case "nowhere":
      return (
        <Page title="Nothing is here">
          <Empty title="This address leads nowhere">
            <Link to={{ page: "overview" }} className="button">
              To the overview
            </Link>
          </Empty>
        </Page>
      );
  }
}

const root = document.getElementById("console");
if (root !== null) {
  createRoot(root).render(
    <StrictMode>
      <Console />
    </StrictMode>,
  );
}

// The frame around the views: navigation, the polls that all of them share, and the dialog.

import type { FunctionComponent } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "./actions";
import { own } from "./api/client";
import { usePoll } from "./api/poll";
import type { Figures, Findings, Health, Info, Standby } from "./api/types";
import { ClusterContext } from "./cluster";
import { ActionDialog } from "./parts/action-dialog";
import { Connection } from "./parts/connection";
import { Icon } from "./parts/icon";
import { Status, verdict } from "./parts/status";
import { Name } from "./parts/text";
import { type Route, useRoute } from "./route";
import { addSample, type Sample } from "./series";
import { secondsOf } from "./text/numbers";
import { visible } from "./text/words";
import { chooseTheme, useTheme } from "./theme";
import { Apps } from "./views/apps";
import { AuditLog } from "./views/audit";
import { Backups } from "./views/backups";
import { Changes } from "./views/changes";
import { Hosts } from "./views/hosts";
import { Keys } from "./views/keys";
import { Keyspaces } from "./views/keyspaces";
import { Locks } from "./views/locks";
import { Manual } from "./views/manual";
import { Overview } from "./views/overview";
import { Settings } from "./views/settings";
import { SlowRequests } from "./views/slow";
import { RoleBanner } from "./views/standby";
import { Stores } from "./views/stores";

interface View {
  path: string;
  name: string;
  Content: FunctionComponent<{ route: Route }>;
}

const overview: View = { path: "", name: "Overview", Content: Overview };
const views: View[] = [
  overview,
  { path: "hosts", name: "Hosts", Content: Hosts },
  { path: "stores", name: "Stores", Content: Stores },
  { path: "apps", name: "Applications", Content: Apps },
  { path: "keyspaces", name: "Keyspaces", Content: Keyspaces },
  { path: "keys", name: "Keys", Content: Keys },
  { path: "changes", name: "Changes", Content: Changes },
  { path: "backups", name: "Backups", Content: Backups },
  { path: "locks", name: "Locks", Content: Locks },
  { path: "slow", name: "Slow requests", Content: SlowRequests },
  { path: "settings", name: "Settings", Content: Settings },
  { path: "audit", name: "Audit log", Content: AuditLog },
];

/** Findings and the footer lead here, and the navigation does not. */
const manual: View = { path: "manual", name: "Manual", Content: Manual };

const kinds: Record<Figures["kind"], string> = {
  raw: "has raw keys",
  transactional: "has transactional keys",
  undecided: "has not been written to yet",
};

const noticeLasts = 5000;

export function App() {
  const route = useRoute();
  const view = [...views, manual].find((v) => v.path === route.view) ?? overview;
  const info = usePoll<Info>("info", 60_000).data;
  const findings = usePoll<Findings>(own("findings"), 1000);
  const { data: figures, at, failure } = usePoll<Figures>(own("figures"), 1000);
  const health = useHealth(figures?.cluster_id);
  const { data: standby } = usePoll<Standby>(own("standby"), 3000);
  const name = health?.cluster_name ?? figures?.cluster_id;
  const outdatedBy = failure && at ? (Date.now() - at) / 1000 : 0;
  const samples = useSamples(figures);
  const [action, propose] = useState<Action>();
  const [notice, setNotice] = useState<{ text: string }>();
  const main = useRef<HTMLElement>(null);
  const state = verdict(findings.failure ? undefined : findings.data);

  useEffect(() => {
    document.title = [name && visible(name), view.name, state.text, "Flotilla"].filter(Boolean).join(" · ");
  }, [name, view, state.text]);
  useEffect(() => {
    const timer = setTimeout(() => setNotice(undefined), noticeLasts);
    return () => clearTimeout(timer);
  }, [notice]);

  useLayoutEffect(() => {
    scrollTo(0, 0);
  }, [view]);
  // A dialog belongs to the view and to the cluster in which it was opened.
  useLayoutEffect(() => propose(undefined), [view, figures?.cluster_id]);

  const closed = (succeeded: boolean) => {
    propose(undefined);
    if (succeeded && action) {
      setNotice({ text: action.done });
      if (action.next) location.hash = action.next;
    }
    // The button that has opened the dialog may be gone.
    if ((succeeded && action?.next) || document.activeElement === document.body)
      main.current?.focus({ preventScroll: true });
  };

  return (
    <ClusterContext.Provider
      value={{ name, info, health, findings: findings.data, figures, standby, outdatedBy, samples, propose }}
    >
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to the content
        </button>
        <span class="brand">
          <img src="icon.svg" alt="" width="24" height="24" />
          Flotilla
        </span>
        {name && (
          <span class="top-cluster">
            <span class="muted">Cluster</span>
            <Name text={name} />
          </span>
        )}
        <span class="top-state" role="status">
          {(findings.data || findings.failure) && <Status tone={state.tone}>{state.text}</Status>}
        </span>
        <ThemeSwitch />
        <nav aria-label="Views">
          {views.map((v) => (
            <a key={v.path} href={`#/${v.path}`} aria-current={v === view ? "page" : undefined}>
              {v.name}
            </a>
          ))}
        </nav>
      </header>
      <Connection answer={findings} />
      <RoleBanner />
      <main ref={main} tabIndex={-1} class={findings.failure && view !== manual ? "outdated" : undefined}>
        <h1 class="unseen">{view.name}</h1>
        <view.Content route={route} />
      </main>
      <footer>
        {figures && <span>{`Cluster ${figures.cluster_id} ${kinds[figures.kind]}`}</span>}
        {info && <span>{`Served by ${info.member}, release ${info.release}`}</span>}
        {info && !info.admin && <span>Your certificate lets you view the cluster, but not change it</span>}
        <a href="#/manual">Manual</a>
      </footer>
      {action && <ActionDialog action={action} onClose={closed} />}
      <div class="notice" role="status">
        {notice && <p>{notice.text}</p>}
      </div>
    </ClusterContext.Provider>
  );
}

/** Starts afresh for another cluster at the same address, so that no dialog has the name of the earlier cluster. */
function useHealth(clusterID: string | undefined): Health | undefined {
  return usePoll<Health>(clusterID && own(`health#${clusterID}`), 10_000).data;
}

function useSamples(figures: Figures | undefined): Sample[] {
  const kept = useRef<{ of?: Figures; samples: Sample[] }>({ samples: [] });
  if (figures && figures !== kept.current.of) {
    const earlier = kept.current.of?.cluster_id === figures.cluster_id ? kept.current.samples : [];
    kept.current = { of: figures, samples: addSample(earlier, { time: secondsOf(figures.now), load: figures.total }) };
  }
  return kept.current.samples;
}

function ThemeSwitch() {
  const other = useTheme() === "dark" ? "light" : "dark";
  return (
    <button type="button" class="quiet square" aria-label={`Use ${other} colors`} onClick={() => chooseTheme(other)}>
      <Icon name={other} />
    </button>
  );
}

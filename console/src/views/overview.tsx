// The first view: what is wrong, what to do about it, and how the cluster serves.

import { useState } from "preact/hooks";
import { own } from "../api/client";
import { usePoll } from "../api/poll";
import type { Events, Findings, History, Load, Store } from "../api/types";
import { useCluster, useNow } from "../cluster";
import { Chart, type Line } from "../parts/chart";
import { Icon } from "../parts/icon";
import { Bar, Card, Choice, Empty, fullBar, Loaded, periods } from "../parts/layout";
import { isDown, Status, storeState, verdict } from "../parts/status";
import { Name } from "../parts/text";
import { sampledSeconds, series } from "../series";
import { count, latency, moment, rate } from "../text/numbers";
import { summarySentences } from "../text/summary";
import { sentence, visible, withArticle } from "../text/words";
import { auditForbidden, authorOf } from "./audit";
import { FindingList } from "./findings";
import { RoleCard } from "./standby";
import { Summary } from "./summary";

export function Overview() {
  const { findings, figures } = useCluster();
  if (!findings) return <Empty>Loading…</Empty>;
  return (
    <>
      <Health list={findings} />
      <FindingList />
      <RoleCard />
      <Summary />
      <Traffic />
      <div class="columns">
        {figures && <Leaders stores={figures.stores} />}
        <RecentEvents />
      </div>
    </>
  );
}

function Health({ list }: { list: Findings }) {
  const { tone, text } = verdict(list);
  return (
    <section class="health" aria-label="Health">
      <span class={`health-mark ${tone}`}>
        <Icon name={tone} />
      </span>
      <div class="health-words">
        <h2>{text}</h2>
        <p>{summarySentences(list.summary)}</p>
      </div>
      <Survives title="Survives the loss of" units={list.survives.filter((s) => s.failures > 0)} />
      <Survives title="Does not survive the loss of" units={list.survives.filter((s) => s.failures === 0)} />
    </section>
  );
}

function Survives({ title, units }: { title: string; units: Findings["survives"] }) {
  if (units.length === 0) return null;
  return (
    <div class="survives">
      <h3>{title}</h3>
      <ul>
        {units.map(({ of, failures }) => (
          <li key={of}>
            <Status tone={failures > 0 ? "good" : "idle"}>
              <Name text={failures > 0 ? count(failures, of) : withArticle(of)} />
            </Status>
          </li>
        ))}
      </ul>
    </div>
  );
}

function Traffic() {
  const { figures, samples, outdatedBy } = useCluster();
  const to = useNow();
  const [minutes, setMinutes] = useState(5);
  const history = usePoll<History>(own("history"), 10_000).data;
  const period = { from: to - 60 * minutes, to };
  const line = (figure: keyof Load, name: string, color: string): Line => ({
    name,
    color,
    points: series(figure, period.from, history, 60 * minutes <= sampledSeconds ? samples : []),
    present: outdatedBy > 0 ? null : figures?.total?.[figure],
  });
  return (
    <div>
      <div class="section-head">
        <h2>Traffic at the stores</h2>
        <Choice label="Period" options={periods} value={minutes} onChange={setMinutes} />
      </div>
      <div class="charts">
        <Chart
          {...period}
          title="Requests"
          format={rate}
          idleTop={10}
          lines={[line("requests", "per second", "series-1")]}
        />
        <Chart
          {...period}
          title="Latency"
          format={latency}
          idleTop={0.01}
          logarithmic
          lines={[line("p50_seconds", "p50", "series-2"), line("p99_seconds", "p99", "series-3")]}
        />
        <Chart
          {...period}
          title="Errors"
          format={rate}
          idleTop={2}
          lines={[line("errors", "per second", "series-5")]}
        />
      </div>
    </div>
  );
}

const firstStores = 8;

/** Shows where the leaders are, which is how an election is seen. Stores that are not well come first. */
function Leaders({ stores }: { stores: Store[] }) {
  const most = fullBar(stores.map((s) => s.leaders));
  const well = (s: Store) => Number(storeState(s).tone === "good");
  const shown = stores.length > firstStores ? stores.toSorted((a, b) => well(a) - well(b)) : stores;
  return (
    <Card
      title="Leaders"
      about="by store"
      tools={stores.length > 0 && <a href="#/stores">{count(stores.length, "store")}</a>}
    >
      {stores.length === 0 && <Empty>No store has registered yet.</Empty>}
      <ul class="leaders">
        {shown.slice(0, firstStores).map((s) => (
          <li key={s.id}>
            <span>Store {s.id}</span>
            <Status tone={storeState(s).tone}>{storeState(s).text}</Status>
            <Bar part={s.leaders / most} tone={isDown(s) ? "idle" : undefined} />
            <span class="number">{s.leaders}</span>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function RecentEvents() {
  const answer = usePoll<Events>(own("events?limit=8"), 3000);
  return (
    <Card title="Recent events" tools={<a href="#/audit">All events</a>}>
      <Loaded answer={answer} forbidden={auditForbidden}>
        {({ events }) => (
          <ol class="events">
            {events.toReversed().map((e) => (
              <li key={e.id}>
                <time dateTime={e.time}>{moment(e.time)}</time>
                <span>
                  {sentence(e.text)}{" "}
                  {authorOf(e) && <span class="muted">{visible(`Requested by ${authorOf(e)}.`)}</span>}
                </span>
              </li>
            ))}
          </ol>
        )}
      </Loaded>
    </Card>
  );
}

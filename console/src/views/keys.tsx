// The key space: where the traffic goes, one region, and the keys themselves.

import { useEffect, useMemo, useState } from "preact/hooks";
import { asFailure, call, own, pd } from "../api/client";
import { usePoll } from "../api/poll";
import type { Heat, Hex, Id, KeyspaceList, Region } from "../api/types";
import { type Area, areasIn, storedPrefix } from "../areas";
import { AreasContext, useAreas, useEncodedKeys } from "../cluster";
import { busiest, type Zoom } from "../heat";
import { Bar, Card, Choice, Empty, Loaded, Message, periods } from "../parts/layout";
import { type Column, Table } from "../parts/table";
import { Bound, RegionLink } from "../parts/text";
import { keysAddress, type Route, regionAddress } from "../route";
import { readKey, storedKey } from "../text/keys";
import { bytes, counted, rate } from "../text/numbers";
import { visible } from "../text/words";
import { HeatMap } from "./heat-map";
import { KeyBrowser } from "./key-browser";
import { RegionCard } from "./region";

const measures = [
  ["requests", "Requests"],
  ["bytes", "Bytes"],
] as const;

const traffics = [
  ["all", "All"],
  ["read", "Reads"],
  ["write", "Writes"],
] as const;

export function Keys({ route }: { route: Route }) {
  const list = usePoll<KeyspaceList>(own("keyspaces"), 10_000);
  const areas = useMemo(() => areasIn(list.data), [list.data]);
  const chosen = route.query.get("keyspace") ?? "";
  const area = areas.all.find((a) => a.name === chosen);
  if (!list.data && !list.failure) return <Empty>Loading…</Empty>;

  return (
    <AreasContext.Provider value={areas}>
      {(areas.all.length > 0 || chosen) && <KeyspaceChooser chosen={chosen} />}
      {chosen && !area ? (
        <Message tone="warning" text={list.failure?.message ?? `there is no keyspace ${chosen}: choose another`} />
      ) : (
        <KeysOf key={area?.prefix ?? ""} area={area} route={route} />
      )}
    </AreasContext.Provider>
  );
}

function KeyspaceChooser({ chosen }: { chosen: string }) {
  const { all } = useAreas();
  // The page is drawn each second, and a long list only when it has changed.
  const options = useMemo(() => {
    const names = all.filter((a) => !a.unused).map((a) => a.name);
    return names.sort().map((name) => (
      <option key={name} value={name}>
        {visible(name)}
      </option>
    ));
  }, [all]);

  return (
    <label class="inline chooser">
      <strong>Keyspace</strong>
      <select value={chosen} onChange={(e) => location.assign(keysAddress(e.currentTarget.value))}>
        <option value="">All keys</option>
        {options}
      </select>
    </label>
  );
}

/** Shows one area of a keyspace, or all keys. */
function KeysOf({ area, route }: { area?: Area; route: Route }) {
  const encoded = useEncodedKeys();
  const range = area && { start: storedKey(area.prefix, encoded), end: storedKey(area.end, encoded) };
  const [measure, setMeasure] = useState<"requests" | "bytes">("requests");
  const [traffic, setTraffic] = useState<"all" | "read" | "write">("all");
  const [minutes, setMinutes] = useState(5);
  const [zooms, setZooms] = useState<Zoom[]>([]);
  // Keyspaces divide the keys into many ranges that nobody uses, and each of them is a region.
  const unused = useAreas().all.length > 0 && !area ? "skip" : "show";
  const part = zooms.at(-1) ?? range;
  const query = new URLSearchParams({ measure, traffic, minutes: String(minutes), unused, ...part });
  const heat = useLast(usePoll<Heat>(own(`heat?${query}`), 10_000), measure);
  // The first region of a zoom may have been merged.
  useEffect(() => {
    if (heat.failure?.status === 404) setZooms((all) => all.slice(0, -1));
  }, [heat.failure]);
  const region = route.query.get("region")?.match(/^\d{1,20}$/)?.[0];
  const format = measure === "bytes" ? (n: number) => `${bytes(n)}/s` : (n: number) => `${rate(n)}/s`;
  const skipped = heat.data?.unused_regions;
  const about = skipped ? `${counted(skipped, "empty, idle region", "is", "are")} not shown.` : "key ranges over time";
  const tools = (
    <>
      <Choice label="Measure" options={measures} value={measure} onChange={setMeasure} />
      <Choice label="Traffic" options={traffics} value={traffic} onChange={setTraffic} />
      <Choice label="Period" options={periods} value={minutes} onChange={setMinutes} />
    </>
  );
  return (
    <>
      <Card title="Heat map" about={about} tools={tools}>
        <Loaded answer={heat}>
          {(data) => (
            <HeatMap
              heat={data}
              format={format}
              region={region}
              zoomIn={(part) => setZooms([...zooms, part])}
              zoomOut={zooms.length > 0 ? () => setZooms(zooms.slice(0, -1)) : undefined}
            />
          )}
        </Loaded>
      </Card>
      <div class="columns">
        <Card title="Busiest ranges" about="on average">
          <Loaded answer={{ data: heat.data }}>{(data) => <Busiest heat={data} format={format} />}</Loaded>
          <FindRegion prefix={storedPrefix(area)} />
        </Card>
        {region ? (
          <RegionCard key={region} id={region} />
        ) : (
          <Card title="Region">
            <Empty>Choose a range to see its replicas, their Raft state, and the scheduler's decisions about it.</Empty>
          </Card>
        )}
      </div>
      <KeyBrowser area={area} />
    </>
  );
}

/** Keeps the last map while the next one loads, so that it keeps the focus. Its unit must not change. */
function useLast<A extends { data?: Heat }>(answer: A, unit: string): A {
  const [last] = useState<{ data?: Heat; unit?: string }>({});
  if (answer.data) Object.assign(last, { data: answer.data, unit });
  return last.unit === unit ? { ...answer, data: last.data } : answer;
}

function Busiest({ heat, format }: { heat: Heat; format(value: number): string }) {
  const rows = busiest(heat, 8);
  const columns: Column<(typeof rows)[number]>[] = [
    { name: "Region", cell: ({ row }) => <RegionLink id={row.region} /> },
    { name: "From", kind: "wide", cell: ({ row }) => <Bound stored={row.start} cut={row.cut} open="start" /> },
    {
      name: "Traffic",
      cell: ({ mean, row }) => (
        <>
          {format(mean)} {row.regions > 1 && <span class="muted">in each of {row.regions} regions</span>}
          <Bar part={mean / (rows[0]?.mean ?? mean)} />
        </>
      ),
    },
  ];
  if (rows.length === 0)
    return (
      <Empty>
        {heat.columns.some(Boolean) ? "There was no traffic in this period." : "No store has reported in this period."}
      </Empty>
    );
  return <Table label="Busiest ranges" columns={columns} rows={rows} rowKey={(_, i) => i} />;
}

function FindRegion({ prefix }: { prefix: Hex }) {
  const encoded = useEncodedKeys();
  const [typed, setTyped] = useState("");
  const [failure, setFailure] = useState<string>();
  const regionOf = async (key: Hex): Promise<Id> => {
    const path = pd(`regions?limit=1&key=${storedKey(key, encoded)}`);
    const { regions } = await call<{ regions: Region[] }>({ path }, AbortSignal.timeout(5000));
    if (!regions[0]) throw new Error("no region is known for this key");
    return regions[0].id;
  };
  const find = async (event: Event) => {
    event.preventDefault();
    try {
      location.hash = regionAddress(/^#\d+$/.test(typed) ? typed.slice(1) : await regionOf(prefix + readKey(typed)));
      setFailure(undefined);
    } catch (error) {
      setFailure(asFailure(error).message);
    }
  };
  return (
    <form class="card-foot" onSubmit={find}>
      <div class="search">
        <input
          aria-label="A key, or # and the id of a region"
          placeholder="A key, or #id"
          spellcheck={false}
          value={typed}
          onInput={(e) => setTyped(e.currentTarget.value)}
        />
        <button type="submit">Find the region</button>
      </div>
      <div role="alert">{failure && <Message tone="critical" text={failure} />}</div>
    </form>
  );
}

// The heat map. Time runs to the right, keys run down, and the canvas has one pixel for each cell.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Heat, HeatRow, Id } from "../api/types";
import { around, peakOf, pixels, rowOf, type Zoom } from "../heat";
import { Empty } from "../parts/layout";
import { Bound } from "../parts/text";
import { regionAddress } from "../route";
import { clock, count } from "../text/numbers";
import { color, useTheme } from "../theme";

interface HeatMapProps {
  heat: Heat;
  format(value: number): string;
  /** The region that is open. */
  region?: Id;
  zoomIn(part: Zoom): void;
  zoomOut?(): void;
}

interface Cell {
  x: number;
  y: number;
}

const keyLabels = 16;
const timeLabels = 5;

const steps: Record<string, Cell> = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
  PageUp: { x: 0, y: -16 },
  PageDown: { x: 0, y: 16 },
};

const percent = (part: number): string => `${100 * part}%`;
const within = (n: number, length: number): number => Math.min(Math.max(Math.floor(n), 0), length - 1);

export function HeatMap({ heat, format, region, zoomIn, zoomOut }: HeatMapProps) {
  const { rows, columns } = heat;
  const canvas = useRef<HTMLCanvasElement>(null);
  // Rows change with each zoom and each answer, so the choice is a region and not a place.
  const [pointed, setPointed] = useState<{ x: number; row: HeatRow }>();
  const theme = useTheme();
  const peak = useMemo(() => peakOf(heat), [heat]);

  useLayoutEffect(() => {
    if (heat.rows.length === 0) return;
    const stops = color("heat").split(/,\s*/);
    const context = canvas.current?.getContext("2d");
    context?.putImageData(new ImageData(pixels(heat, stops), heat.columns.length), 0, 0);
  }, [heat, theme]);

  if (rows.length === 0 && heat.unused_regions) return <Empty>No region has keys or traffic yet.</Empty>;
  if (rows.length === 0 || columns.length === 0) return <Empty>The cluster has no region yet.</Empty>;

  const place = ({ x, y }: Cell): Cell => ({ x: within(x, columns.length), y: within(y, rows.length) });
  const opened = rows.findIndex((row) => row.region === region);
  const cell = pointed && place({ x: pointed.x, y: rowOf(pointed.row, rows) });
  const point = ({ x, y }: Cell) => setPointed(rows[y] && { x, row: rows[y] });
  const start = cell ?? place({ x: Number.POSITIVE_INFINITY, y: opened });
  const under = (event: MouseEvent & { currentTarget: HTMLElement }): Cell => {
    const box = event.currentTarget.getBoundingClientRect();
    return place({
      x: ((event.clientX - box.left) / box.width) * columns.length,
      y: ((event.clientY - box.top) / box.height) * rows.length,
    });
  };
  const open = ({ y }: Cell) => {
    if (rows[y]?.regions) location.hash = regionAddress(rows[y].region);
  };
  const closer = around(start.y, rows);
  const zoom = () => closer && zoomIn(closer);
  const press = (event: KeyboardEvent) => {
    const step = steps[event.key];
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (step) point(place({ x: start.x + step.x, y: start.y + step.y }));
    else if (event.key === "Enter" || event.key === " ") open(start);
    else if (event.key === "+") zoom();
    else if (event.key === "-") zoomOut?.();
    else return;
    event.preventDefault();
  };
  const band = (y: number) => ({ top: percent(y / rows.length), height: percent(1 / rows.length) });
  const labeled = Math.ceil(rows.length / keyLabels);

  return (
    <div class="heat">
      <div class="heat-keys" aria-hidden="true">
        {rows.map(
          (row, y) =>
            y % labeled === 0 && (
              <span key={y} style={{ top: band(y).top }}>
                <Bound stored={row.start} cut={row.cut} open="start" />
              </span>
            ),
        )}
      </div>
      <button
        type="button"
        class="heat-cells"
        aria-label="Heat map. Arrow keys choose a cell, Enter opens its region, plus and minus zoom."
        onKeyDown={press}
        onPointerMove={(event) => point(under(event))}
        onClick={(event) => open(event.detail > 0 ? under(event) : start)}
        onDblClick={zoom}
        onFocus={() => point(start)}
      >
        <canvas ref={canvas} width={columns.length} height={rows.length} />
        {opened >= 0 && <span class="heat-opened" style={band(opened)} />}
        {cell && (
          <span
            class="heat-cell"
            style={{ ...band(cell.y), left: percent(cell.x / columns.length), width: percent(1 / columns.length) }}
          />
        )}
      </button>
      {!columns.some(Boolean) && <p class="heat-waiting">No report yet. A column is added every ten seconds.</p>}
      <div class="heat-times" aria-hidden="true">
        {Array.from({ length: timeLabels + 1 }, (_, i) => (
          <span key={i}>{clock(heat.start + (heat.step * columns.length * i) / timeLabels)}</span>
        ))}
      </div>
      <div class="heat-foot">
        <p class="heat-reading" role="status">
          {cell ? (
            <Reading heat={heat} cell={cell} format={format} />
          ) : (
            <span class="muted">Point at a cell, or use the arrow keys.</span>
          )}
        </p>
        <span class="heat-legend muted">
          <i class="gap" /> no report
          <span>0</span> <i class="scale" /> {format(peak)} per region
        </span>
        <span class="tools">
          <button type="button" aria-disabled={!closer} onClick={zoom}>
            Zoom in
          </button>
          <button type="button" aria-disabled={!zoomOut} onClick={zoomOut}>
            Zoom out
          </button>
        </span>
      </div>
    </div>
  );
}

function Reading({ heat, cell: { x, y }, format }: Pick<HeatMapProps, "heat" | "format"> & { cell: Cell }) {
  const row = heat.rows[y];
  const value = heat.columns[x]?.[y];
  return (
    row && (
      <>
        <strong>{value === undefined ? "No report" : format(value)}</strong>
        <span class="muted">
          at {clock(heat.start + x * heat.step)} in{" "}
          {row.regions > 1 ? count(row.regions, "region") : `region ${row.region}`}, from
        </span>
        <Bound stored={row.start} cut={row.cut} open="start" />
      </>
    )
  );
}

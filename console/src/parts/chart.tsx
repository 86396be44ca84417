// A chart of figures over time. Its heading shows the present values, or those under the pointer.

import { useEffect, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import type { Point } from "../series";
import { clock, unknown } from "../text/numbers";
import { color, useTheme } from "../theme";

export interface Line {
  name: string;
  /** The name of a color of the style sheet. */
  color: string;
  /** All lines of a chart have the same times. */
  points: Point[];
  present: number | null | undefined;
}

interface ChartProps {
  title: string;
  lines: Line[];
  from: number;
  to: number;
  format(value: number): string;
  /** The top of the scale while all values are 0. */
  idleTop: number;
  /** Lines that differ by powers of ten can all be read on a logarithmic scale. */
  logarithmic?: boolean;
}

const height = 132;

export function Chart(props: ChartProps) {
  const { title, lines, from, to, format } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const latest = useRef(props);
  latest.current = props;
  const [pointed, setPointed] = useState<number | null>(null);
  const theme = useTheme();

  // The library starts after the first frame, because that takes longer than all the rest of the script.
  const [library, setLibrary] = useState<{ default: typeof uPlot }>();
  useEffect(() => {
    void import("uplot").then(setLibrary);
  }, []);

  useEffect(() => {
    if (!box.current || !library) return;
    const element = box.current;
    const made = new library.default(
      options(latest, element.clientWidth, setPointed),
      data(latest.current.lines),
      element,
    );
    const sizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    plot.current = made;
    return () => {
      sizes.disconnect();
      made.destroy();
    };
  }, [library, theme]);
  useEffect(() => plot.current?.setData(data(lines)), [lines, from, to]);

  const time = pointed === null ? undefined : lines[0]?.points[pointed]?.[0];
  const shown = (value: number | null | undefined) => (value == null ? unknown : format(value));
  return (
    <section class="card chart" aria-label={title}>
      <div class="chart-head">
        <h3>{title}</h3>
        <span class="muted">{time ? clock(time) : "now"}</span>
      </div>
      <p class="chart-values">
        {lines.map((line) => (
          <span key={line.name}>
            <strong>{shown(time && pointed !== null ? line.points[pointed]?.[1] : line.present)}</strong>
            <span class="muted">
              {lines.length > 1 && <i class="swatch" style={{ background: `var(--${line.color})` }} />}
              {line.name}
            </span>
          </span>
        ))}
      </p>
      <div ref={box} class="plot" role="img" aria-label={lines.map((line) => describe(line, format)).join(" ")} />
    </section>
  );
}

function describe({ name, points }: Line, format: (value: number) => string): string {
  const values = points.flatMap(([, value]) => value ?? []);
  if (values.length === 0) return `The line "${name}" has no data.`;
  return `The line "${name}" ranges from ${format(Math.min(...values))} to ${format(Math.max(...values))}.`;
}

const data = (lines: Line[]): uPlot.AlignedData => [
  lines[0]?.points.map(([time]) => time) ?? [],
  ...lines.map((line) => line.points.map(([, value]) => value)),
];

/** Returns the next round number above a value, so that its half is round too. */
function roundUp(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 3, 4, 6, 8].find((n) => n * unit >= value) ?? 10);
}

function decades(min: number, max: number): [number, number] {
  const low = Math.floor(Math.log10(min));
  return [10 ** low, 10 ** Math.max(Math.ceil(Math.log10(max)), low + 2)];
}

const powersOfTen = (min: number, max: number): number[] =>
  Array.from({ length: Math.round(Math.log10(max / min)) + 1 }, (_, i) => min * 10 ** i);

/** Returns the points between two gaps, which no line would show. */
function lonePoints(plot: uPlot, line: number): number[] {
  const values = Array.from(plot.data[line] ?? []);
  return values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? i : []));
}

function options(chart: { current: ChartProps }, width: number, point: (index: number | null) => void): uPlot.Options {
  const { logarithmic, idleTop } = chart.current;
  const axis = { stroke: color("muted"), font: `11px ${color("sans")}`, ticks: { show: false } };
  return {
    width,
    height,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { size: 7 } },
    hooks: { setCursor: [(plot) => point(plot.cursor.idx ?? null)] },
    scales: {
      x: { range: () => [chart.current.from, chart.current.to] },
      y: logarithmic
        ? { distr: 3, range: (_plot, min, max) => (min > 0 ? decades(min, max) : [idleTop / 100, idleTop]) }
        : { range: (_plot, _min, max) => [0, max > 0 ? roundUp(max) : idleTop] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 56,
        incrs: [60, 120, 300, 600, 900, 1800],
        grid: { show: false },
        values: (_plot, times) => times.map((time) => clock(time).slice(0, 5)),
      },
      {
        ...axis,
        size: 56,
        grid: { stroke: color("line"), width: 1 },
        splits: (_plot, _axis, min, max) => (logarithmic ? powersOfTen(min, max) : [0, max / 2, max]),
        filter: (_plot, splits) => splits,
        values: (_plot, values) => values.map(chart.current.format),
      },
    ],
    series: [
      {},
      ...chart.current.lines.map((line) => ({
        stroke: color(line.color),
        fill: logarithmic ? undefined : `${color(line.color)}1a`,
        width: 1.5,
        points: { show: false, size: 4, fill: color(line.color), filter: lonePoints },
      })),
    ],
  };
}

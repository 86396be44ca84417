// The arithmetic of the heat map.

import type { Heat, HeatRow, Id } from "./api/types";

/** How many times weaker than the peak a cell can be and still differ clearly from an idle one. */
const contrast = 100;

/** Returns a value for one region of its row, so that a row of many idle regions does not look busy. */
const perRegion = (value: number, row: HeatRow | undefined): number => value / (row?.regions || 1);

export function peakOf({ rows, columns }: Heat): number {
  let peak = 0;
  for (const column of columns) {
    column?.forEach((value, y) => {
      peak = Math.max(peak, perRegion(value, rows[y]));
    });
  }
  return peak;
}

/** Returns the place of a value on the scale of colors, from 0 to 1. The scale is logarithmic. */
const intensity = (value: number, peak: number): number =>
  peak > 0 ? Math.log1p((contrast * value) / peak) / Math.log1p(contrast) : 0;

/** Returns 256 colors as red, green, blue and opacity, which pass through stops such as #0f4c8a. */
function palette(stops: string[]): Uint32Array {
  const channel = (stop: number, c: number) => Number.parseInt(stops[stop]?.slice(1 + 2 * c, 3 + 2 * c) ?? "0", 16);
  const colors = new Uint8ClampedArray(4 * 256).fill(255);
  for (let i = 0; i < 256; i++) {
    const place = (i / 255) * (stops.length - 1);
    const below = Math.floor(place);
    for (let c = 0; c < 3; c++) {
      colors[4 * i + c] = channel(below, c) + (channel(below + 1, c) - channel(below, c)) * (place - below);
    }
  }
  return new Uint32Array(colors.buffer);
}

/** Returns one pixel for each cell, row by row. A gap is transparent. */
export function pixels(heat: Heat, stops: string[]): Uint8ClampedArray<ArrayBuffer> {
  const colors = palette(stops);
  const peak = peakOf(heat);
  const width = heat.columns.length;
  const image = new Uint32Array(width * heat.rows.length);
  heat.columns.forEach((column, x) => {
    column?.forEach((value, y) => {
      image[y * width + x] = colors[Math.round(255 * intensity(perRegion(value, heat.rows[y]), peak))] ?? 0;
    });
  });
  return new Uint8ClampedArray(image.buffer);
}

/** Returns the rows with the highest mean for one region, over the columns that are no gaps. */
export function busiest(heat: Heat, limit: number): { row: HeatRow; mean: number }[] {
  const known = heat.columns.filter((column) => column !== null);
  return heat.rows
    .map((row, y) => ({
      row,
      mean: perRegion(known.reduce((sum, column) => sum + (column[y] ?? 0), 0) / known.length, row),
    }))
    .filter(({ mean }) => mean > 0)
    .sort((a, b) => b.mean - a.mean)
    .slice(0, limit);
}

/** Returns the index of the row that holds the beginning of a row of another map. */
export function rowOf({ region, regions, start }: HeatRow, rows: HeatRow[]): number {
  const same = regions > 0 ? rows.findIndex((row) => row.region === region) : -1;
  return same >= 0 ? same : rows.findLastIndex((row) => row.start <= start);
}

/** A part of the key space, as the route names it. */
export interface Zoom {
  first: Id;
  regions: string;
}

/** Returns the quarter of the map around a row, unless that has no regions or all of them. */
export function around(row: number, rows: HeatRow[]): Zoom | undefined {
  const size = Math.ceil(rows.length / 4);
  const from = Math.min(Math.max(row - Math.floor(size / 2), 0), rows.length - size);
  const part = rows.slice(from, from + size).filter((r) => r.regions > 0);
  if (!part[0] || size === rows.length) return undefined;
  return { first: part[0].region, regions: String(part.reduce((sum, r) => sum + r.regions, 0)) };
}

// A table that becomes a list of records on a narrow screen.

import type { ComponentChildren } from "preact";

export interface Column<Row> {
  name: string;
  /** number aligns to the right; wide and tools take a whole line of a narrow screen. */
  kind?: "number" | "wide" | "tools";
  cell(row: Row): ComponentChildren;
}

export interface Group<Row> {
  key: string;
  heading?: ComponentChildren;
  rows: Row[];
}

type TableProps<Row> = {
  label: string;
  columns: Column<Row>[];
  /** It becomes a list of records even though it has few columns. */
  records?: boolean;
  rowKey(row: Row, index: number): string | number;
} & ({ rows: Row[] } | { groups: Group<Row>[] });

export function Table<Row>({ label, columns, records, rowKey, ...content }: TableProps<Row>) {
  const groups: Group<Row>[] = "rows" in content ? [{ key: "", rows: content.rows }] : content.groups;
  return (
    <table aria-label={label} class={records || columns.length > 4 ? "records" : undefined}>
      <thead>
        <tr>
          {columns.map((c) => (
            <th key={c.name} scope="col" class={c.kind}>
              <span class={c.kind === "tools" ? "unseen" : undefined}>{c.name}</span>
            </th>
          ))}
        </tr>
      </thead>
      {groups.map((group) => (
        <tbody key={group.key}>
          {group.heading && (
            <tr class="group">
              <th scope="rowgroup" colSpan={columns.length}>
                {group.heading}
              </th>
            </tr>
          )}
          {group.rows.map((row, i) => (
            <tr key={rowKey(row, i)}>
              {columns.map((c) => (
                <td key={c.name} class={c.kind} data-name={c.name}>
                  {c.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      ))}
    </table>
  );
}

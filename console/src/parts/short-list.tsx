import { useState } from "preact/hooks";
import { integer } from "../text/numbers";
import { type Column, Table } from "./table";

const firstRows = 25;
const furtherRows = 100;

interface Props<Row> {
  label: string;
  columns: Column<Row>[];
  records?: boolean;
  rows: Row[];
  rowKey(row: Row): string;
}

/** A table that shows its first rows, and more on request. */
export function ShortList<Row>({ rows, ...table }: Props<Row>) {
  const [limit, setLimit] = useState(firstRows);
  return (
    <>
      <Table {...table} rows={rows.slice(0, limit)} />
      {rows.length > limit && (
        <button type="button" class="quiet more" onClick={() => setLimit(limit + furtherRows)}>
          Show more ({integer(limit)} of {integer(rows.length)} are shown)
        </button>
      )}
    </>
  );
}

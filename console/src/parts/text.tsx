// Text that comes from users. It cannot reorder its neighbors or widen the page.

import type { Hex, Id } from "../api/types";
import { areaOf, describeBound, listedKey } from "../areas";
import { useAreas, useEncodedKeys } from "../cluster";
import { regionAddress } from "../route";
import { show, userKey } from "../text/keys";
import { visible } from "../text/words";

/** The longest text on one line, in characters. */
const lineLength = 200;

/** Shows a name, a label or an address on one line. */
export function Name({ text }: { text: string }) {
  const shown = visible(text.slice(0, lineLength));
  return (
    <bdi class="line" title={shown}>
      {shown}
    </bdi>
  );
}

/** Shows text that may take several lines. */
export function Prose({ text }: { text: string }) {
  return <bdi>{visible(text)}</bdi>;
}

/** Shows the beginning of a key or a value on one line. */
export function Bytes({ hex, cut }: { hex: Hex; cut?: boolean }) {
  const shown = show(hex.slice(0, 2 * lineLength)) + (cut || hex.length > 2 * lineLength ? "…" : "");
  return (
    <bdi class="line bytes" dir="ltr" title={shown}>
      {shown}
    </bdi>
  );
}

/** Shows a key as its application knows it, after the name of its keyspace. */
export function Key({ hex, cut }: { hex: Hex; cut?: boolean }) {
  const area = areaOf(hex, useAreas());
  if (!area) return <Bytes hex={hex} cut={cut} />;
  return (
    <span class="named-key">
      <span class="keyspace">
        <Name text={area.name} />
      </span>
      <Bytes hex={hex.slice(area.prefix.length)} cut={cut} />
    </span>
  );
}

/** Shows the bound of a region as the application's key. */
export function Bound({ stored, cut, open }: { stored: Hex; cut?: boolean; open: "start" | "end" }) {
  const key = userKey(stored, useEncodedKeys(), cut);
  const areas = useAreas();
  const words = describeBound(key, open, areas);
  return words ? (
    <span class="muted">
      <Name text={words} />
    </span>
  ) : (
    <Key hex={listedKey(key, areas)} cut={cut} />
  );
}

export function RegionLink({ id }: { id: Id }) {
  return (
    <a href={regionAddress(id)} aria-label={`Region ${id}`}>
      {id}
    </a>
  );
}

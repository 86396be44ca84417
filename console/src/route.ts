// The view and its parameters are in the fragment of the address, as in #/keys?region=4.

import { useEffect, useState } from "preact/hooks";

export interface Route {
  view: string;
  query: URLSearchParams;
}

function read(): Route {
  const [view = "", query] = location.hash.replace(/^#\/?/, "").split("?");
  return { view, query: new URLSearchParams(query) };
}

export function useRoute(): Route {
  const [route, setRoute] = useState(read);
  useEffect(() => {
    const update = () => setRoute(read());
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}

/** Returns the address of a region. The chosen keyspace stays chosen. */
export function regionAddress(id: string): string {
  const area = read().query.get("keyspace");
  return `${keysAddress(area ?? "")}${area ? "&" : "?"}region=${id}`;
}

export const keyspaceAddress = (name: string): string => `#/keyspaces?name=${encodeURIComponent(name)}`;

export const userAddress = (name: string): string => `#/apps?name=${encodeURIComponent(name)}`;

export const auditAddress = (text: string): string => `#/audit?text=${encodeURIComponent(text)}`;

/** Returns the address of the keys in an area of a keyspace, or of all keys for an empty name. */
export const keysAddress = (area: string): string => (area ? `#/keys?keyspace=${encodeURIComponent(area)}` : "#/keys");

/** The scheduler writes the links within the manual in the same form. */
export const manualAddress = (page: string, section = ""): string =>
  `#/manual?page=${page}&section=${encodeURIComponent(section)}`;

/** A finding's own path is not used, because the leader may have the manual of another release. */
export const remedyAddress = (code: string): string => manualAddress("repair/troubleshoot.md", code);

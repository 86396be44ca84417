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

export const regionAddress = (id: string): string => `#/keys?region=${id}`;

export const keyspaceAddress = (name: string): string => `#/keyspaces?name=${encodeURIComponent(name)}`;

import { pd } from "../api/client";
import { type Answer, usePoll } from "../api/poll";
import type { Member } from "../api/types";
import { useCluster } from "../cluster";
import { clock } from "../text/numbers";
import { sentence } from "../text/words";
import { Status } from "./status";
import { Name } from "./text";

/** Says that the page is out of date, and offers the other schedulers if its own is gone. */
export function Connection({ answer: { failure, at } }: { answer: Answer<unknown> }) {
  const { info } = useCluster();
  const members = usePoll<{ members: Member[] }>(pd("members"), 60_000).data?.members ?? [];
  // With certificates, a browser reaches no member but through flotilla console.
  const others = members.filter((m) => m.name !== info?.member && m.client_urls?.[0]?.startsWith("http://"));
  return (
    <div role="alert">
      {failure && (
        <p class="connection">
          <Status tone="warning">
            <span>
              {sentence(failure.message)} The page {at && `shows the cluster as it was at ${clock(at / 1000)}, and `}
              keeps trying to connect.
            </span>
          </Status>
          {failure.status === 0 &&
            others.map((m) => (
              <a key={m.name} href={`${m.client_urls?.[0]}/console/${location.hash}`}>
                Open <Name text={m.name} />
              </a>
            ))}
        </p>
      )}
    </div>
  );
}

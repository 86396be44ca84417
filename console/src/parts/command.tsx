import { useRef, useState } from "preact/hooks";
import { useCluster } from "../cluster";
import { visible } from "../text/words";
import { Icon } from "./icon";

/** Commands that call no scheduler, and so do not take its flags. */
const offline = /^flotilla (backup list|cert|fsck|version)\b/;

/** Shows a command line for this cluster, with a button that copies it. */
export function Command({ line }: { line: string }) {
  const flags = useCluster().info?.flags;
  const whole = visible(flags && line.startsWith("flotilla ") && !offline.test(line) ? `${line} ${flags}` : line);
  const code = useRef<HTMLElement>(null);
  const [copied, setCopied] = useState<string>();
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(whole);
    } catch {
      // Browsers offer the clipboard only to pages from loopback or with TLS.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      if (!document.execCommand("copy")) return;
    }
    setCopied(whole);
  };
  return (
    <span class="command">
      <code ref={code} dir="ltr">
        {whole}
      </code>
      <button
        type="button"
        class="quiet square"
        aria-label={copied === whole ? "Copied" : "Copy the command"}
        onClick={copy}
        onBlur={() => setCopied(undefined)}
      >
        <Icon name={copied === whole ? "copied" : "copy"} />
      </button>
    </span>
  );
}

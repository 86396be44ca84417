// Every action passes through one dialog, which says what will happen and shows the command.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "../actions";
import { asFailure, call, pd } from "../api/client";
import { refresh } from "../api/poll";
import type { Id, Operator } from "../api/types";
import { useCluster } from "../cluster";
import { commandLine, visible } from "../text/words";
import { Command } from "./command";
import { Message } from "./layout";
import { Name } from "./text";

const patience = 120_000;
const followFor = 20_000;

interface ButtonProps {
  action: Action;
  look?: "quiet" | "primary";
  children: ComponentChildren;
}

export function ActionButton({ action, look, children }: ButtonProps) {
  const { propose } = useCluster();
  return (
    <button type="button" class={look} aria-label={action.title} aria-haspopup="dialog" onClick={() => propose(action)}>
      {children}
    </button>
  );
}

function prepare(action: Action, value: string): Partial<ReturnType<Action["prepare"]>> & { complaint?: string } {
  try {
    return action.prepare(value);
  } catch (error) {
    return { complaint: asFailure(error).message };
  }
}

/** Waits some seconds for the end of an operator, and throws an error if it fails. */
async function follow(region: Id, operator: Operator): Promise<void> {
  const { began } = operator;
  for (const deadline = Date.now() + followFor; operator.status === "RUNNING" && Date.now() < deadline;) {
    await new Promise((done) => setTimeout(done, 100));
    const newest = await call<Operator>({ path: pd(`operators/${region}`) }, AbortSignal.timeout(followFor)).catch(
      () => operator,
    );
    if (newest.began !== began) return; // the scheduler has gone on to another
    operator = newest;
  }
  if (operator.status === "RUNNING") {
    throw new Error(`${operator.name} has begun and is still running${operator.hitch ? `: ${operator.hitch}` : ""}`);
  }
  if (operator.status !== "SUCCESS") throw new Error(`${operator.name} did not succeed: ${operator.end_reason}`);
}

export function ActionDialog({ action, onClose }: { action: Action; onClose(succeeded: boolean): void }) {
  const { field } = action;
  const { info, name } = useCluster();
  const allowed = info?.admin ?? true;
  const dialog = useRef<HTMLDialogElement>(null);
  const [value, setValue] = useState(field?.options?.[0]?.value ?? "");
  const [failure, setFailure] = useState<string>();
  const [running, setRunning] = useState(false);
  const { command, request, complaint } = prepare(action, value);

  useLayoutEffect(() => {
    dialog.current?.showModal();
    const first = action.harmful || !allowed ? "[data-decline]" : "input, select, [type=submit]";
    dialog.current?.querySelector<HTMLElement>(first)?.focus();
  }, [action, allowed]);

  const submit = async (event: Event) => {
    event.preventDefault();
    if (running) return;
    setFailure(complaint);
    if (!request) return;
    setRunning(true);
    try {
      const answer = await call<Operator | undefined>(request, AbortSignal.timeout(patience));
      if (action.operatorOf && answer?.status) await follow(action.operatorOf, answer);
      dialog.current?.close("succeeded");
    } catch (error) {
      setFailure(asFailure(error).message);
      setRunning(false);
    }
    refresh();
  };

  const shownFailure = failure ?? (field?.options?.length === 0 ? complaint : undefined);
  return (
    <dialog
      ref={dialog}
      aria-labelledby="action-title"
      aria-describedby="action-cluster action-effect"
      onCancel={(event) => running && event.preventDefault()}
      onClose={() => onClose(dialog.current?.returnValue === "succeeded")}
    >
      <form onSubmit={submit}>
        <div>
          <h2 id="action-title">{action.title}</h2>
          <p id="action-cluster" class="muted">
            This changes the cluster <strong class="cluster-name">{name && <Name text={name} />}</strong>.
          </p>
        </div>
        <p id="action-effect">{visible(action.effect)}</p>
        {action.warnings?.map((text) => (
          <Message key={text} tone="warning" text={text} />
        ))}
        {field && <Field field={field} value={value} onChange={setValue} />}
        {command && (
          <div class="field">
            <span class="muted">This command does the same in a terminal:</span>
            <Command line={commandLine(command)} />
          </div>
        )}
        <div role="alert">
          {shownFailure && <Message tone="critical" text={shownFailure} />}
          {!allowed && <Message tone="info" text="only an administrator's certificate may change the cluster" />}
        </div>
        <div class="tools">
          <button type="button" data-decline disabled={running} onClick={() => dialog.current?.close()}>
            Go back
          </button>
          <button type="submit" class={action.harmful ? "danger" : "primary"} disabled={!allowed} aria-busy={running}>
            {running ? "Working…" : action.verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface FieldProps {
  field: NonNullable<Action["field"]>;
  value: string;
  onChange(value: string): void;
}

function Field({ field: { label, hint, options }, value, onChange }: FieldProps) {
  if (options?.length === 0) return null;
  return (
    <div class="field">
      <label for="action-value">{label}</label>
      {options ? (
        <select id="action-value" value={value} onChange={(e) => onChange(e.currentTarget.value)}>
          {options.map((o) => (
            <option key={o.value} value={o.value}>
              {visible(o.text)}
            </option>
          ))}
        </select>
      ) : (
        <input
          id="action-value"
          aria-describedby="action-hint"
          autocomplete="off"
          spellcheck={false}
          value={value}
          onInput={(e) => onChange(e.currentTarget.value)}
        />
      )}
      <span id="action-hint" class="muted">
        {hint && visible(hint)}
      </span>
    </div>
  );
}

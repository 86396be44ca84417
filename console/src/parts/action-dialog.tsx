// Every action passes through one dialog, which says what will happen and shows the command.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "../actions";
import { asFailure, call } from "../api/client";
import { refresh } from "../api/poll";
import { useCluster } from "../cluster";
import { commandLine, visible } from "../text/words";
import { Command } from "./command";
import { Message } from "./layout";

const patience = 120_000;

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

export function ActionDialog({ action, onClose }: { action: Action; onClose(succeeded: boolean): void }) {
  const { field } = action;
  const allowed = useCluster().info?.admin ?? true;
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
      await call(request, AbortSignal.timeout(patience));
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
      aria-describedby="action-effect"
      onCancel={(event) => running && event.preventDefault()}
      onClose={() => onClose(dialog.current?.returnValue === "succeeded")}
    >
      <form onSubmit={submit}>
        <h2 id="action-title">{action.title}</h2>
        <p id="action-effect">{visible(action.effect)}</p>
        {field && <Field field={field} value={value} onChange={setValue} />}
        {command && (
          <div class="field">
            <span class="muted">The same in a terminal</span>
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
        {hint}
      </span>
    </div>
  );
}

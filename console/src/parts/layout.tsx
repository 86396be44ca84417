// The small parts of which the views are made.

import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";
import type { Answer } from "../api/poll";
import { sentence } from "../text/words";
import { Status, type Tone } from "./status";

interface CardProps {
  title: string;
  about?: ComponentChildren;
  tools?: ComponentChildren;
  children: ComponentChildren;
}

export function Card({ title, about, tools, children }: CardProps) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <div class="card-head">
        <h2 id={id}>{title}</h2>
        {about && <span class="muted">{about}</span>}
        {tools && <div class="tools">{tools}</div>}
      </div>
      {children}
    </section>
  );
}

export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="empty">{children}</p>;
}

/** Shows a message of the scheduler. */
export function Message({ tone, text, details }: { tone: Tone; text: string; details?: string[] }) {
  return (
    <div class={`message ${tone}`}>
      <Status tone={tone}>
        <span>{sentence(text)}</span>
      </Status>
      {details?.map((detail) => (
        <p key={detail}>{sentence(detail)}</p>
      ))}
    </div>
  );
}

interface LoadedProps<T> {
  answer: Answer<T>;
  /** What a viewer reads who may not see the answer. */
  forbidden?: string;
  children(data: T): ComponentChildren;
}

/** Shows an answer, or why there is none. An answer that could not be renewed stays, with the reason. */
export function Loaded<T>({ answer, forbidden, children }: LoadedProps<T>) {
  const { data, failure } = answer;
  if (forbidden && failure?.forbidden && data === undefined) return <Empty>{forbidden}</Empty>;

  // Connection reports the absence of a scheduler once for the whole page.
  const reported = data !== undefined && failure?.unanswered;
  return (
    <>
      {failure && !reported && <Message tone="warning" text={failure.message} />}
      {data !== undefined ? children(data) : !failure && <Empty>Loading…</Empty>}
    </>
  );
}

/** A field that narrows a list while the user types. */
export function Filter({ label, value, onChange }: { label: string; value: string; onChange(value: string): void }) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder="Filter"
      value={value}
      onInput={(e) => onChange(e.currentTarget.value)}
    />
  );
}

/** A bar that repeats a figure beside it. */
export function Bar({ part, tone }: { part: number; tone?: Tone }) {
  return (
    <span class={`bar ${tone ?? ""}`} aria-hidden="true">
      <span style={{ width: `${Math.min(1, Math.max(0, part || 0)) * 100}%` }} />
    </span>
  );
}

/** Returns the value that fills a bar, so that equal shares fill half of theirs. */
export const fullBar = (shares: number[]): number =>
  Math.max(...shares, (2 * shares.reduce((sum, share) => sum + share, 0)) / shares.length);

interface ChoiceProps<T> {
  label: string;
  options: readonly (readonly [T, string])[];
  value: T;
  onChange(value: T): void;
}

/** A row of options, of which one is chosen. */
export function Choice<T>({ label, options, value, onChange }: ChoiceProps<T>) {
  const name = useId();
  return (
    <div class="choice" role="radiogroup" aria-label={label}>
      {options.map(([option, text]) => (
        <label key={text}>
          <input type="radio" name={name} checked={option === value} onChange={() => onChange(option)} />
          {text}
        </label>
      ))}
    </div>
  );
}

/** The lengths of time that charts and the heat map can show, in minutes. */
export const periods = [
  [5, "5 min"],
  [15, "15 min"],
  [60, "1 hour"],
] as const;

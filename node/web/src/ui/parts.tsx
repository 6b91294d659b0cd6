// Small building blocks of all screens.

import { computed, useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { message, short } from "../model/format";
import type { Condition, Tone } from "../model/health";
import { problemIndex } from "../model/problems";
import { href, selected } from "../model/route";
import { all } from "../model/store";

export function Badge({ is }: { is?: Condition }): JSX.Element | null {
  return is ? <span class={`badge ${is[0]}`}>{is[1]}</span> : null;
}

/** A link to the details of a resource. */
export function Ref({ to, label }: { to?: string; label?: string }): JSX.Element | null {
  if (to === "cluster") return <span>cluster</span>;
  if (to?.startsWith("tasks/")) return <a href="#/tasks">task {short(to)}</a>;
  return to ? <a href={href(to)}>{label ?? short(to)}</a> : null;
}

export function Refs({ to, label }: { to: string[]; label?: string }): JSX.Element {
  return (
    <div class="inline">
      {label && <span class="muted">{label}</span>}
      <Limited items={to} step={30}>
        {(it) => <Ref key={it} to={it} />}
      </Limited>
    </div>
  );
}

/** A string, so that its readers are not notified of other changes to the directors. */
const directorNames = computed(() =>
  all("directors")
    .map((it) => it.name)
    .join(),
);

/** The class that gives a director its colour. */
export function hue(director = ""): string {
  return director ? `hue-${directorNames.value.split(",").indexOf(director) % 6}` : "hue-none";
}

export function Home({ director }: { director?: string }): JSX.Element | null {
  return director ? <span class={`home ${hue(director)}`}>{short(director)}</span> : null;
}

/** Twinrail's own advice, in which backticks mark commands. Problems and errors need `Message` instead. */
export function Prose({ text }: { text: string }): JSX.Element {
  return <>{text.split("`").map((part, at) => (at % 2 ? <code key={part}>{part}</code> : part))}</>;
}

/** Text that may quote a service or a user, and keeps their punctuation and spaces. */
export function Message({ text }: { text: string }): JSX.Element {
  return <span class="message">{message(text)}</span>;
}

export function Callout({ tone, text }: { tone: Tone; text?: string }): JSX.Element | null {
  return text ? (
    <p class={`callout ${tone}`}>
      <Message text={text} />
    </p>
  ) : null;
}

/** What the selected resource reports about itself, unless one of its listed problems already has that text. */
export function Problems({ of, tone = "warn" }: { of: ({ text: string } | undefined)[]; tone?: Tone }): JSX.Element {
  const listed = problemIndex.value.of(selected.value);
  const texts = of.flatMap((detail) => detail?.text || []);
  const unlisted = texts.filter((text) => !listed.some((problem) => problem.text.includes(text)));
  return (
    <>
      {unlisted.map((text) => (
        <Callout key={text} tone={tone} text={text} />
      ))}
    </>
  );
}

/** Omits facts without a value. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }): JSX.Element {
  const known = Object.entries(of).filter(([, value]) => value);
  return (
    <dl>
      {known.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Section({ title, children }: { title: string; children: ComponentChildren }): JSX.Element {
  return (
    <section class="section">
      <h3>{title}</h3>
      {children}
    </section>
  );
}

/** Renders the first items of a list that may be long. */
export function Limited<T>({
  items,
  step,
  children,
}: {
  items: T[];
  step: number;
  children(item: T): ComponentChildren;
}): JSX.Element {
  const limit = useSignal(step);
  return (
    <>
      {items.slice(0, limit.value).map((it) => children(it))}
      {items.length > limit.value && (
        <button
          type="button"
          class="quiet"
          onClick={() => {
            limit.value *= 4;
          }}
        >
          {items.length - limit.value} more…
        </button>
      )}
    </>
  );
}

export function PageHead({
  title,
  about,
  children,
}: {
  title: string;
  about: string;
  children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="page-head">
      <div>
        <h1>{title}</h1>
        <p class="muted">{about}</p>
      </div>
      <div class="inline">{children}</div>
    </div>
  );
}

export function BackToDetails(): JSX.Element {
  return (
    <a class="button" href={href(selected.value)}>
      Back to details
    </a>
  );
}

export function Filter({ label, text }: { label: string; text: { value: string } }): JSX.Element {
  return (
    <input
      type="search"
      class="filter"
      aria-label={label}
      placeholder={label}
      value={text.value}
      onInput={(it) => {
        text.value = it.currentTarget.value;
      }}
    />
  );
}

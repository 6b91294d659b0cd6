// The search box. `/` and Ctrl-K focus it.

import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { kindOf } from "../changes/kinds";
import { short } from "../model/format";
import { select } from "../model/route";
import { search } from "../model/search";
import { Icon } from "./Icon";

const SHOWN = 10;

export function Search(): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const query = useSignal("");
  const active = useSignal(0);
  const hits = useMemo(() => (query.value.trim() ? search(query.value) : []), [query.value]);
  const shown = hits.slice(0, SHOWN);

  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = (event.target as Element).matches("input, textarea, select");
      if (event.key === "/" ? isTyping : event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      input.current?.select();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);

  function type(text: string): void {
    query.value = text;
    active.value = 0;
  }

  function choose(name?: string): void {
    if (!name) return;
    select(name);
    type("");
  }

  function onKeyDown(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: shown.length - 1 }[event.key];
    if (step !== undefined) active.value = (active.value + step) % (shown.length || 1);
    else if (event.key === "Enter") choose(shown[active.value]?.name);
    else if (event.key === "Escape") type("");
    else return;
    event.preventDefault();
  }

  return (
    <search class="search">
      <Icon name="search" />
      <input
        ref={input}
        type="text"
        role="combobox"
        aria-label="Search"
        placeholder="Search name, MAC, WWN or IP"
        spellcheck={false}
        autocomplete="off"
        maxLength={200}
        aria-expanded={shown.length > 0}
        aria-controls="hits"
        aria-activedescendant={shown.length > 0 ? `hit-${active.value}` : undefined}
        value={query.value}
        onInput={(it) => type(it.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <kbd>/</kbd>
      <div class="card hits" hidden={!query.value.trim()}>
        <div id="hits" role="listbox" aria-label="Search results" hidden={shown.length === 0}>
          {shown.map(({ name, term }, at) => (
            <div
              key={name}
              id={`hit-${at}`}
              role="option"
              tabIndex={-1}
              aria-selected={at === active.value}
              onMouseDown={() => choose(name)}
            >
              <b>{short(name)}</b>
              <span class="mono">{term !== short(name) && term}</span>
              <small>{kindOf(name)?.noun ?? "failover"}</small>
            </div>
          ))}
        </div>
        <small aria-live="polite">
          {hits.length === 0 ? "Nothing matches." : hits.length > SHOWN && `${hits.length - SHOWN} more: keep typing.`}
        </small>
      </div>
    </search>
  );
}

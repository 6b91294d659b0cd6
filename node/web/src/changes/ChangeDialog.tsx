// The dialog of every change: its form, its plan, and one button that commits.

import { useSignal } from "@preact/signals";
import type { Token } from "@v1/token";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { Checkbox, Form } from "../forms/Form";
import { fromDraft } from "../forms/fields";
import { count, time } from "../model/format";
import { cached } from "../model/health";
import { noQuorum } from "../model/problems";
import { select } from "../model/route";
import { isStale, offline } from "../model/store";
import { Badge, Callout, Prose } from "../ui/parts";
import { type Change, current, followed, notice, riskOfForce } from "./change";
import { Explanation } from "./Explanation";
import { Plan } from "./Plan";
import { Submission } from "./submission";

const TYPING_PAUSE_MS = 400;

/** Outlives the dialog, which the login page replaces when the session expires. */
const submissionOf = cached((change: Change) => new Submission(change));

export function ChangeDialog({ change }: { change: Change }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const token = useSignal<Token>();
  const close = (): void => {
    dialog.current?.close();
    current.value = undefined;
  };
  const wasKept = useSignal(false);
  function onEscape(event: Event): void {
    event.preventDefault();
    if (token.value || !submissionOf(change).isEdited) close();
    else wasKept.value = true;
  }
  // Browsers close a dialog at the second Escape, even if the page objects.
  const show = (): void => {
    if (current.value === change) dialog.current?.showModal();
  };
  useLayoutEffect(show, []);
  // A link in the dialog leads to details that the dialog would cover.
  useEffect(() => {
    const leave = (): void => void (token.value || submissionOf(change).isEdited || close());
    addEventListener("hashchange", leave);
    return () => removeEventListener("hashchange", leave);
  }, [change]);
  return (
    <dialog ref={dialog} aria-labelledby="dialog-title" onCancel={onEscape} onClose={show}>
      <h2 id="dialog-title">{change.title}</h2>
      {token.value ? (
        <Secret change={change} token={token.value} close={close} />
      ) : (
        <Editor
          change={change}
          close={close}
          wasKept={wasKept.value}
          onToken={(it) => {
            token.value = it;
          }}
        />
      )}
    </dialog>
  );
}

function Editor({
  change,
  close,
  wasKept,
  onToken,
}: {
  change: Change;
  close(): void;
  /** Escape was pressed, and did not close the form. */
  wasKept: boolean;
  onToken(token: Token): void;
}): JSX.Element {
  const submission = submissionOf(change);
  const { fields, draft, errors, plan, force, offersForce, busy } = submission;
  const disruptions = plan.value?.disruptions.length ?? 0;
  const warnings = plan.value?.warnings.length ?? 0;
  const showsPlan = !change.token && !change.hidesPlan;
  const outage = noQuorum.value?.text ?? (isStale.value && offline.value);
  const typedName = useSignal("");
  const isConfirmed = typedName.value.trim() === (change.confirmation ?? "");
  const timer = useRef(0);
  useLayoutEffect(() => {
    timer.current = window.setTimeout(() => submission.preview(), submission.isEdited ? TYPING_PAUSE_MS : 0);
    return () => clearTimeout(timer.current);
  }, [draft.value, force.value]);

  async function submit(form: HTMLFormElement): Promise<void> {
    if (busy.value) return;
    clearTimeout(timer.current);
    const result = await submission.commit();
    if (!result)
      return void requestAnimationFrame(() => form.querySelector<HTMLElement>("[aria-invalid=true]")?.focus());
    if (result.token) return onToken(result.token);
    if (result.task) followed.value = result.task;
    else notice.value = `${change.title}: ${result.pending ? "pending until it is safe" : "committed"}`;
    if (current.value !== change) return;
    close();
    if (change.shows) select(change.shows(fromDraft(fields, draft.value, {})));
  }

  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void submit(event.currentTarget);
      }}
    >
      <div class="dialog-body">
        <Callout tone="warn" text={change.warning} />
        {change.intro && (
          <p class="muted">
            <Prose text={change.intro} />
          </p>
        )}
        {fields.length > 0 && (
          <Form
            fields={fields}
            draft={draft.value}
            errors={errors.value}
            onChange={(it) => submission.edit(it, false)}
          />
        )}
        {change.confirmation && (
          <div class="field">
            <label for="confirmation">Type {change.confirmation} to confirm</label>
            <input
              id="confirmation"
              type="text"
              autocomplete="off"
              autocapitalize="off"
              value={typedName.value}
              onInput={(event) => {
                typedName.value = event.currentTarget.value;
              }}
            />
          </div>
        )}
        {submission.isWaiting.value && !plan.value && showsPlan && <p class="muted">Waiting for the cluster's plan…</p>}
      </div>
      {plan.value && showsPlan && (
        <Plan plan={plan.value} outdated={submission.isOutdated.value} hasSecret={submission.hasSecret} />
      )}
      <div class="dialog-foot">
        <div role="alert">
          {wasKept && <Callout tone="idle" text="Your input is kept. Select Cancel to discard it." />}
          {outage && <Callout tone="warn" text={`No change can be made now: ${outage}.`} />}
          {errors.value[""]?.split("\n").map((line) => (
            <Explanation key={line} tone="bad" text={line} />
          ))}
        </div>
        {offersForce.value && (
          <Checkbox
            label={`Force the change. ${change.forceRisk ?? riskOfForce(submission.blockers.value)}`}
            checked={force.value}
            onChange={(it) => submission.edit(draft.value, it)}
          />
        )}
        {disruptions > 0 && <Badge is={["warn", `${count(disruptions, "disruption")} in the plan`]} />}
        {warnings > 0 && <Badge is={["warn", `${count(warnings, "warning")} in the plan`]} />}
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button
          type="submit"
          class={change.danger || force.value ? "primary danger" : "primary"}
          aria-disabled={busy.value}
          disabled={!isConfirmed}
        >
          {plan.value?.pending ? `${change.verb} when safe` : change.verb}
        </button>
      </div>
    </form>
  );
}

function Secret({ change, token, close }: { change: Change; token: Token; close(): void }): JSX.Element {
  const { label, advice = "", prefix = "" } = change.token ?? {};
  const field = useRef<HTMLTextAreaElement>(null);
  const copied = useSignal(false);
  useEffect(() => field.current?.select(), []);
  async function copy(): Promise<void> {
    await navigator.clipboard.writeText(prefix + token.secret);
    copied.value = true;
  }
  return (
    <>
      <div class="dialog-body">
        <p>
          <Prose text={advice} />
        </p>
        <div class="field">
          <label for="secret">{label}</label>
          <textarea id="secret" ref={field} class="mono" rows={5} readOnly value={prefix + token.secret} />
          <small>It works once, until {time(token.expireTime)}, and cannot be shown again.</small>
        </div>
      </div>
      <div class="dialog-foot">
        <button type="button" onClick={copy}>
          {copied.value ? "Copied" : "Copy"}
        </button>
        <button type="button" class="primary" onClick={close}>
          Done
        </button>
      </div>
    </>
  );
}

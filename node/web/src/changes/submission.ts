// The state of an open dialog: the typed values, their preview, and the commit.

import type { JsonObject } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { type Signal, signal } from "@preact/signals";
import { Reason } from "@v1/reason";
import { describe, sleep } from "../api/client";
import { type Draft, type Errors, type Field, fromDraft, locate, placeIn, REQUIRED, toDraft } from "../forms/fields";
import { BadRequestSchema, ErrorInfoSchema, PreconditionFailureSchema } from "../gen/error_details_pb";
import { term } from "../model/wording";
import { type Change, current, type Result, send } from "./change";

const RETRY_MS = 500;
/** After these errors, the change may or may not have been made. */
const UNCERTAIN = [Code.Unavailable, Code.DeadlineExceeded, Code.Unknown, Code.Internal, Code.Canceled];

/** Homes, addresses, the names of new volumes and the next revision may change at any time. */
const VOLATILE_FIELDS = /^(home|leader|mac|wwpn|wwnn|addresses|start_requested_at_revision|volumes?\b.*)$/;

/** Omits the texts of disruptions too, because they contain counters. */
function essence({ effects, disruptions, warnings, pending }: Result): string {
  const fixed = effects.filter((it) => !VOLATILE_FIELDS.test(it.field));
  const risks = [...disruptions, ...warnings].map((risk) => [risk.resource, risk.reason, risk.blocking]);
  return JSON.stringify([fixed, risks, pending]);
}

export class Submission {
  readonly fields: Field[];
  readonly draft: Signal<Draft>;
  private readonly initial: Draft;
  readonly errors = signal<Errors>({});
  readonly plan = signal<Result>();
  /** The plan is for earlier values. */
  readonly isOutdated = signal(false);
  readonly isWaiting = signal(false);
  /** Plans never show secrets. */
  hasSecret = false;
  readonly force = signal(false);
  readonly offersForce = signal(false);
  /** Why force is offered. */
  readonly blockers = signal<Reason[]>([]);
  readonly busy = signal(false);
  /** Empty required fields are not marked until the first attempt to commit. */
  private attempted = false;
  /** Counts previews, so that a late response is ignored. */
  private turn = 0;
  /** A commit with an unknown outcome. It is repeated unchanged, so that the cluster recognises its request ID. */
  private uncertain?: { draft: Draft; force: boolean; request: JsonObject };

  constructor(readonly change: Change) {
    this.fields = change.fields ?? [];
    this.initial = toDraft(this.fields, change.request);
    this.draft = signal(this.initial);
    if (change.forced) this.offerForce([]);
    this.force.value = this.offersForce.value;
  }

  get isEdited(): boolean {
    return this.draft.value !== this.initial;
  }

  edit(draft: Draft, force: boolean): void {
    this.turn++;
    this.draft.value = draft;
    this.force.value = force;
    this.isOutdated.value = true;
  }

  /** Returns the request if the cluster accepts it. */
  async preview(): Promise<JsonObject | undefined> {
    const turn = ++this.turn;
    try {
      const request = this.build();
      this.isWaiting.value = request !== undefined;
      this.hasSecret = JSON.stringify(request ?? {}).includes('"secret":');
      const plan = request && (await send(this.change.method, { ...request, validate_only: true }));
      if (turn !== this.turn) return undefined;
      this.plan.value = plan;
      this.isOutdated.value = false;
      if (plan) this.errors.value = {};
      const blockers = plan?.disruptions.filter((it) => it.blocking) ?? [];
      if (blockers.length > 0) this.offerForce(blockers.map((it) => it.reason));
      return request;
    } catch (error) {
      if (turn !== this.turn) return undefined;
      const { code } = ConnectError.from(error);
      // A stale etag only means that the latest change has not reached this tab yet.
      if (code !== Code.Aborted) this.fail(ConnectError.from(error));
      if (code !== Code.Aborted && (this.busy.value || !UNCERTAIN.includes(code))) return undefined;
      await sleep(RETRY_MS);
      return turn === this.turn && current.value === this.change ? this.preview() : undefined;
    }
  }

  async commit(): Promise<Result | undefined> {
    this.attempted = this.busy.value = true;
    const [draft, force] = [this.draft.value, this.force.value];
    const repeats = this.uncertain?.draft === draft && this.uncertain.force === force;
    const request = repeats ? this.uncertain?.request : await this.confirmed();
    try {
      return request && (await send(this.change.method, request));
    } catch (error) {
      this.uncertain =
        request && UNCERTAIN.includes(ConnectError.from(error).code) ? { draft, force, request } : undefined;
      this.fail(ConnectError.from(error));
      if (this.uncertain) this.errors.value = { "": `${describe(error)}. It is safe to try again.` };
      return undefined;
    } finally {
      this.busy.value = false;
    }
  }

  /** Previews once more. Stops if the plan is not the one shown, or if none was shown yet and it has a risk. */
  private async confirmed(): Promise<JsonObject | undefined> {
    const shown = this.isOutdated.value ? undefined : this.plan.value;
    const [request, plan] = [await this.preview(), this.plan.value];
    if (!request || !plan || current.value !== this.change) return undefined;
    if (shown ? essence(shown) === essence(plan) : plan.disruptions.length + plan.warnings.length === 0)
      return { ...request, request_id: crypto.randomUUID() };
    this.errors.value = { "": "The plan has been updated. Review it, and confirm again." };
    return undefined;
  }

  private build(): JsonObject | undefined {
    const errors: Errors = {};
    const request = fromDraft(this.fields, this.draft.value, errors);
    if (Object.keys(errors).length > 0) {
      this.errors.value = Object.fromEntries(
        Object.entries(errors).filter(([, it]) => this.attempted || it !== REQUIRED),
      );
      return undefined;
    }
    return { ...(this.change.prepare?.(request) ?? request), ...(this.force.value && { force: true }) };
  }

  private offerForce(blockers: Reason[]): void {
    this.blockers.value = blockers;
    this.offersForce.value = "force" in this.change.method.input.field;
  }

  private fail(error: ConnectError): void {
    const errors: Errors = {};
    for (const { field, description } of error.findDetails(BadRequestSchema).flatMap((it) => it.fieldViolations)) {
      const path = locate(this.fields, this.draft.value, field);
      const subject = path
        ? placeIn(this.fields, this.draft.value, field)
        : `${term(field.slice(field.lastIndexOf(".") + 1))}: `;
      errors[path] = [errors[path], subject + description].filter(Boolean).join("; ");
    }
    const reason = error.findDetails(ErrorInfoSchema)[0]?.reason;
    const name = reason?.endsWith("_EXISTS") ? this.fields.find((it) => it.key.endsWith("_id")) : undefined;
    if (reason === "CHANGE_BLOCKED") {
      const blockers = error.findDetails(PreconditionFailureSchema).flatMap((it) => it.violations);
      this.offerForce(blockers.map(({ type }) => Reason[type.replace("REASON_", "") as keyof typeof Reason]));
      if (blockers.length > 0) errors[""] = blockers.map((it) => `Blocked: ${it.description}`).join("\n");
    }
    this.errors.value = Object.keys(errors).length > 0 ? errors : { [name?.key ?? ""]: describe(error) };
    this.plan.value = undefined;
    this.isWaiting.value = false;
  }
}

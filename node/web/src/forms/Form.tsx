// Renders fields, each with its error beside it.

import type { JSX } from "preact";
import { capital } from "../model/format";
import { Icon } from "../ui/Icon";
import {
  applies,
  type Choice,
  type Choices,
  type Draft,
  type Errors,
  type Field,
  type Rows,
  replaceRow,
  type Text,
  toDraft,
  type Value,
} from "./fields";

interface FormProps {
  fields: Field[];
  draft: Draft;
  errors: Errors;
  prefix?: string;
  onChange(draft: Draft): void;
}

interface Props<F, V> {
  field: F;
  value: V;
  row: Draft;
  path: string;
  errors: Errors;
  onChange(value: V): void;
}

export function Form({ fields, draft, errors, prefix = "", onChange }: FormProps): JSX.Element {
  const render = (field: Field): JSX.Element => (
    <Control
      key={field.key}
      field={field}
      value={draft.values[field.key] ?? ""}
      row={draft}
      path={prefix + field.key}
      errors={errors}
      onChange={(value) => onChange({ ...draft, values: { ...draft.values, [field.key]: value } })}
    />
  );
  const advanced = fields.filter((it) => it.advanced);
  const hidesError = advanced.some((it) => Object.keys(errors).some((path) => path.startsWith(prefix + it.key)));
  return (
    <div class="fields">
      {fields.filter((it) => !it.advanced && applies(it, draft)).map(render)}
      {advanced.length > 0 && (
        <details
          class="wide"
          onToggle={(it) => it.currentTarget.scrollIntoView({ block: "nearest" })}
          ref={(it) => {
            if (it && hidesError) it.open = true;
          }}
        >
          <summary>More settings</summary>
          <div class="fields">{advanced.map(render)}</div>
        </details>
      )}
    </div>
  );
}

function Control({ field, value, ...rest }: Props<Field, Value>): JSX.Element {
  if (field.kind === "rows") return <RowList field={field} value={value as Draft[]} {...rest} />;
  if (field.kind === "choices") return <Checkboxes field={field} value={value as string[]} {...rest} />;
  if (field.kind !== "flag") return <Input field={field} value={value as string} {...rest} />;
  return (
    <div class="field wide">
      <Checkbox label={field.label} checked={value === true} onChange={rest.onChange} />
      <Note hint={field.hint} {...rest} />
    </div>
  );
}

export function Checkbox(props: { label: string; checked: boolean; onChange(checked: boolean): void }): JSX.Element {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={props.checked} onChange={(it) => props.onChange(it.currentTarget.checked)} />
      {props.label}
    </label>
  );
}

function Note({ hint, path, errors }: { hint?: string; path: string; errors: Errors }): JSX.Element {
  return (
    <small id={`${path}-note`} class={errors[path] && "error"} aria-live="polite">
      {errors[path] ?? hint}
    </small>
  );
}

function textAttributes({ multiline, secret }: Text): object {
  if (multiline) return { rows: 8 };
  return secret ? { type: "password", autocomplete: "new-password" } : { type: "text", autocomplete: "off" };
}

function Input({ field, value, row, path, errors, onChange }: Props<Text | Choice, string>): JSX.Element {
  const common = {
    id: path,
    value,
    "aria-invalid": path in errors,
    "aria-describedby": `${path}-note`,
    "aria-required": field.required,
  };
  const options = field.kind === "choice" ? field.options() : [];
  const TextTag = field.kind === "text" && field.multiline ? "textarea" : "input";
  return (
    <div class={field.wide ? "field wide" : "field"}>
      <label for={path}>{field.label}</label>
      {field.kind === "text" ? (
        <TextTag
          {...common}
          {...textAttributes(field)}
          placeholder={field.placeholder}
          spellcheck={false}
          autocapitalize="off"
          onInput={(it: { currentTarget: { value: string } }) => onChange(it.currentTarget.value)}
        />
      ) : (
        <select {...common} onChange={(it) => onChange(it.currentTarget.value)}>
          {(!field.required || !value) && (
            <option value="">{field.none ?? (field.required ? "Choose…" : "None")}</option>
          )}
          {options.map(([key, label]) => (
            <option key={key} value={key}>
              {label}
            </option>
          ))}
        </select>
      )}
      <Note
        hint={
          field.kind === "choice" && field.required && options.length === 0
            ? "None is available: create one first."
            : field.hint
        }
        path={path}
        errors={errors}
      />
      {field.kind === "text" && field.Picker && <field.Picker row={row} value={value} onPick={onChange} />}
    </div>
  );
}

function Checkboxes({ field, value, path, errors, onChange }: Props<Choices, string[]>): JSX.Element | null {
  if (field.options().length === 0) return null;
  return (
    <fieldset class={field.wide ? "field wide" : "field"} aria-describedby={`${path}-note`}>
      <legend>{field.label}</legend>
      {field.options().map(([key, label]) => (
        <Checkbox
          key={key}
          label={label}
          checked={value.includes(key)}
          onChange={(on) => onChange(on ? [...value, key] : value.filter((it) => it !== key))}
        />
      ))}
      <Note hint={field.hint} path={path} errors={errors} />
    </fieldset>
  );
}

function RowList({ field, value, path, errors, onChange }: Props<Rows, Draft[]>): JSX.Element {
  const add = (): void => onChange([...value, toDraft(field.fields, field.initial?.(value) ?? {})]);
  return (
    <fieldset class="field wide" aria-describedby={`${path}-note`}>
      <legend>{field.label}</legend>
      <Note hint={field.hint} path={path} errors={errors} />
      {value.map((row, at) => (
        <fieldset key={row.id} class="entry" aria-label={`${capital(field.noun)} ${at + 1}`}>
          <Form
            fields={field.fields}
            draft={row}
            errors={errors}
            prefix={`${path}[${at}].`}
            onChange={(it) => onChange(replaceRow(field, value, at, it))}
          />
          <button
            type="button"
            class="quiet"
            aria-label={`Remove ${field.noun} ${at + 1}`}
            onClick={() => onChange(value.toSpliced(at, 1))}
          >
            <Icon name="close" />
          </button>
          <Note path={`${path}[${at}].`} errors={errors} />
        </fieldset>
      ))}
      <button type="button" onClick={add}>
        <Icon name="plus" />
        Add {field.noun}
      </button>
    </fieldset>
  );
}

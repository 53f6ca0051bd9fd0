//! The form of a collection or an embedded type. A new collection gets its first fields here.

import { SCALARS } from '../../../editor/sdl';
import { applied } from '../declared';
import { followRename } from '../files';
import { type DeclaredType, directiveOf, outlineOf, wordOf } from '../outline';
import {
  addCollection,
  BLANK_FIELD,
  type CollectionValues,
  changeCollection,
  collectionProblems,
  collectionValues,
  type FirstField,
  removeType,
} from './collection-values';
import { Check, type Form, Options, Select, TextInput, useForm } from './inputs';
import { type FormProps, SdlForm } from './SdlForm';

const RETENTIONS: Record<string, string> = {
  '': 'Keep no old versions',
  P1D: 'Keep old versions for 1 day',
  P7D: 'Keep old versions for 7 days',
  P30D: 'Keep old versions for 30 days',
  P365D: 'Keep old versions for 365 days',
};

export function CollectionForm({ outline, type, onWrite, onClose }: FormProps & { type?: DeclaredType }) {
  const form = useForm(
    () => collectionValues(type),
    values => collectionProblems(outline, values, type),
  );
  const { values, bind } = form;
  const named = { ...values, name: values.name || '…' };
  const retentions = [...new Set([...Object.keys(RETENTIONS), collectionValues(type).history])];
  const oldName = type && wordOf(type, 'rename', 'from');
  const logins = (type?.fields ?? []).filter(
    one => directiveOf(one, 'unique') && ['Email', 'String'].includes(one.type),
  );
  return (
    <SdlForm
      title={type ? `Edit ${type.name}` : 'New collection'}
      outline={outline}
      form={form}
      splices={
        type
          ? changeCollection(outline, type, named, outlineOf(applied.value?.sdl ?? ''))
          : addCollection(outline, named)
      }
      removal={
        type && {
          sentence: `Removes ${type.name} and the fields that refer to it. Their data is deleted only when you apply the draft.`,
          splices: () => removeType(outline, type),
        }
      }
      onWrite={(sdl, outcome) => {
        if (type) followRename(type.name, outcome === 'removed' ? undefined : values.name);
        onWrite(sdl, outcome === 'removed' ? undefined : values.name);
      }}
      onClose={onClose}
    >
      <div class="sdl-pair">
        <TextInput label="Name" hint="Singular, such as Invoice" autofocus {...bind('name')} />
        {type?.isCollection !== false && <TextInput label="Plural" hint="Empty: from the name" {...bind('plural')} />}
      </div>
      <TextInput label="Description" prose {...bind('description')} />
      {oldName && values.name === type?.name && <Check label={`Renamed from ${oldName}`} {...bind('renamed')} />}
      {!type && <FirstFields form={form} />}
      {type?.isCollection !== false && (
        <Select label="History, for time travel and undo" {...bind('history')}>
          {retentions.map(one => (
            <option key={one} value={one}>
              {RETENTIONS[one] ?? `Keep old versions for ${one}`}
            </option>
          ))}
        </Select>
      )}
      {logins.length > 0 && (
        <Select label="Accounts" {...bind('login')}>
          <option value="">No sign-in with these records</option>
          {logins.map(({ name }) => (
            <option key={name} value={name}>
              Users sign in with {name}
            </option>
          ))}
        </Select>
      )}
    </SdlForm>
  );
}

/** A blank row always follows the last one. */
function FirstFields({ form }: { form: Form<CollectionValues> }) {
  const { fields } = form.values;
  const rows = fields.at(-1)?.name === '' ? fields : [...fields, BLANK_FIELD];
  const change = (at: number, more: Partial<FirstField>) =>
    form.set({ fields: rows.map((row, index) => (index === at ? { ...row, ...more } : row)) });
  return (
    <fieldset>
      <legend>Fields</legend>
      {rows.map((row, at) => (
        <div key={at} class="sdl-first-field">
          <TextInput
            label={`Name of field ${at + 1}`}
            bare
            placeholder="another field"
            value={row.name}
            problem={form.problemOf(`field-${at}`, row.name)}
            onValue={name => change(at, { name })}
          />
          <Select label={`Type of field ${at + 1}`} bare value={row.type} onValue={type => change(at, { type })}>
            <Options names={SCALARS} />
          </Select>
          <Check
            label="Required"
            name={`Required: field ${at + 1}`}
            value={row.required}
            onValue={required => change(at, { required })}
          />
        </div>
      ))}
      <Check label="Add createdAt and updatedAt" {...form.bind('timestamps')} />
    </fieldset>
  );
}

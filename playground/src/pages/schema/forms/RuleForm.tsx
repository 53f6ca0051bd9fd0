//! The form of an access rule, of a collection or of one of its fields.

import type { ConstDirectiveNode } from 'graphql';
import { useState } from 'preact/hooks';
import { type DeclaredField, type DeclaredType, fieldIn } from '../outline';
import { Check, Select, TextInput, useForm } from './inputs';
import {
  addRule,
  changeRule,
  fieldOperations,
  knownRoles,
  ruleProblems,
  ruleValues,
  suggestedFilters,
  TYPE_OPERATIONS,
} from './rule-values';
import { type FormProps, SdlForm } from './SdlForm';
import { removeDirective } from './splice';

interface Props extends FormProps {
  type: DeclaredType;
  field?: DeclaredField;
  rule?: ConstDirectiveNode;
}

export function RuleForm({ outline, type, rule, onWrite, onClose, ...props }: Props) {
  const [fieldName, setFieldName] = useState(props.field?.name ?? '');
  const field = fieldIn(type, fieldName);
  const form = useForm(() => ruleValues(rule), ruleProblems);
  const { values, bind } = form;
  const possible = field ? fieldOperations(outline, type, field) : TYPE_OPERATIONS;
  const offered = [...new Set([...possible, ...values.operations])];
  const toggle = (operation: string, on: boolean) =>
    form.set({ operations: offered.filter(one => (one === operation ? on : values.operations.includes(one))) });
  const { problem } = bind('operations');
  const writes = values.operations.some(one => ['CREATE', 'UPDATE', 'LINK'].includes(one));
  return (
    <SdlForm
      title={rule ? `Edit a rule of ${type.name}${field ? `.${field.name}` : ''}` : `New rule of ${type.name}`}
      outline={outline}
      form={form}
      splices={rule ? changeRule(rule, values) : addRule(field ?? type, values)}
      removal={
        rule && {
          sentence: field
            ? 'Removes the rule. A field without any rule is open to all who may use its record.'
            : 'Removes the rule. What no other rule grants is then denied.',
          splices: () => removeDirective(rule),
        }
      }
      onWrite={sdl => onWrite(sdl, type.name)}
      onClose={onClose}
    >
      <TextInput
        label="Roles"
        hint="public is every caller, and user every caller who signed in. Separate several by commas."
        autofocus
        suggestions={knownRoles(outline)}
        {...bind('roles')}
      />
      <fieldset>
        <legend>May</legend>
        <div class="sdl-checks">
          {offered.map(one => (
            <Check key={one} label={one} value={values.operations.includes(one)} onValue={on => toggle(one, on)} />
          ))}
        </div>
        {problem && (
          <small class="bad" role="alert">
            {problem}
          </small>
        )}
      </fieldset>
      {!rule && (
        <Select label="Applies to" value={fieldName} onValue={setFieldName}>
          <option value="">Whole records</option>
          {type.fields
            .filter(one => one.name !== 'id')
            .map(({ name }) => (
              <option key={name} value={name}>
                The field {name}
              </option>
            ))}
        </Select>
      )}
      <TextInput
        label="Where"
        lines={2}
        hint={'A filter, which may use "$user.id". Empty: all records'}
        {...bind('where')}
      />
      <div class="sdl-suggestions" role="group" aria-label="Common filters">
        {suggestedFilters(outline, type).map(({ name, where }) => (
          <button key={name} type="button" class="plain" onClick={() => form.set({ where })}>
            {name}
          </button>
        ))}
      </div>
      {(writes || values.check !== '') && (
        <TextInput
          label="Check"
          lines={1}
          hint="What a record must match after a write. Empty: as above"
          {...bind('check')}
        />
      )}
    </SdlForm>
  );
}

//! The form of a field. A field whose type is a collection is a relation, and the form then covers both of its sides.

import { SCALARS } from '../../../editor/sdl';
import { applied } from '../declared';
import { followField } from '../files';
import {
  collectionsIn,
  type DeclaredField,
  type DeclaredType,
  directiveOf,
  inverseOf,
  outlineOf,
  wordOf,
} from '../outline';
import {
  addField,
  changeField,
  type FieldPlace,
  type FieldValues,
  fieldProblems,
  fieldValues,
  holdsReference,
  isRelation,
  isTime,
  NEW_ENUM,
  removeField,
} from './field-values';
import { Check, type Form, Options, Select, TextInput, useForm } from './inputs';
import { type FormProps, SdlForm } from './SdlForm';
import { sourceOf } from './splice';

interface Props extends FormProps {
  type: DeclaredType;
  field?: DeclaredField;
}

export function FieldForm({ outline, type, field, onWrite, onClose }: Props) {
  const place: FieldPlace = { outline, type, field, applied: outlineOf(applied.value?.sdl ?? '') };
  const form = useForm(
    () => fieldValues(place),
    values => fieldProblems(place, values),
  );
  const { values, bind } = form;
  const named = { ...values, name: values.name || '…' };
  const relates = isRelation(outline, values);
  const hasWords = type.isCollection && values.type === 'String';
  const inverse = field && inverseOf(outline, type.name, field);
  const computed = field && directiveOf(field, 'computed');
  const oldName = field && wordOf(field, 'rename', 'from');
  // A unique key is an index too.
  const setUnique = (unique: boolean) => form.set({ unique, index: !unique && fieldValues(place).index });
  // What an input that is not shown holds is not written.
  const setType = (name: string) =>
    form.set(
      isRelation(outline, { type: name }) === relates
        ? { type: name }
        : { type: name, preset: '', index: false, encrypted: false, inverse: '', onDelete: '' },
    );
  return (
    <SdlForm
      title={field ? `Edit ${type.name}.${field.name}` : `New field of ${type.name}`}
      outline={outline}
      form={form}
      splices={field ? changeField(place, field, named) : addField(place, named)}
      removal={
        field && {
          sentence: `Removes ${type.name}.${field.name}${inverse ? ` and its inverse, ${field.type}.${inverse.name}` : ''}. Values are deleted only when you apply the draft.`,
          splices: () => removeField(place, field),
        }
      }
      onWrite={(sdl, outcome) => {
        if (field) followField(type.name, field.name, outcome === 'removed' ? '' : values.name);
        onWrite(sdl, type.name);
      }}
      onClose={onClose}
    >
      <div class="sdl-pair">
        <TextInput label="Name" autofocus {...bind('name')} />
        <Select label="Type" value={values.type} onValue={setType}>
          <TypeOptions place={place} />
        </Select>
      </div>
      {values.type === NEW_ENUM && (
        <div class="sdl-pair">
          <TextInput label="Name of the enum" {...bind('enumName')} />
          <TextInput label="Values" placeholder="OPEN, DONE" {...bind('enumValues')} />
        </div>
      )}
      <div class="sdl-checks">
        <Check label={relates ? 'To many' : 'List'} {...bind('list')} />
        {!(relates && values.list) && <Check label="Required" {...bind('required')} />}
        {type.isCollection && (!values.list || values.unique) && (
          <Check label="Unique" value={values.unique} onValue={setUnique} />
        )}
        {type.isCollection && !relates && (!values.unique || values.index) && (
          <Check label="Index" {...bind('index')} />
        )}
        {(hasWords || values.search) && <Check label="Search by words" {...bind('search')} />}
        {((hasWords && !values.list) || values.trigram) && <Check label="Trigrams" {...bind('trigram')} />}
        {!relates && <Check label="Encrypted" {...bind('encrypted')} />}
        {oldName && values.name === field?.name && <Check label={`Renamed from ${oldName}`} {...bind('renamed')} />}
      </div>
      {values.encrypted && (
        <p class="warn" role="note">
          The server needs a master key (<code>--encryption-key-file</code>). Keep a copy: a lost key loses the whole
          collection, not only this field.
        </p>
      )}
      {computed && (
        <p class="muted" role="note">
          Nothing writes this field. Edit <code>{sourceOf(computed)}</code> in the schema's text.
        </p>
      )}
      {relates && type.isCollection && !computed && <RelationInputs form={form} place={place} />}
      {!relates && !computed && (
        <TextInput
          label="Default"
          hint={isTime(values) ? 'A value, now, or now + P7D' : values.list ? 'A list, such as []' : undefined}
          suggestions={
            isTime(values) ? ['now'] : values.type === 'Boolean' ? ['true', 'false'] : outline.enums.get(values.type)
          }
          {...bind('preset')}
        />
      )}
      <TextInput label="Description" prose {...bind('description')} />
    </SdlForm>
  );
}

function TypeOptions({ place: { outline, type, field } }: { place: FieldPlace }) {
  const embedded = [...outline.types.values()].filter(one => !one.isCollection && one !== type).map(one => one.name);
  const collections = collectionsIn(outline).map(one => one.name);
  const known = [...SCALARS, ...outline.enums.keys(), ...embedded, ...collections];
  return (
    <>
      {field && !known.includes(field.type) && <Options names={[field.type]} />}
      <optgroup label="Scalars">
        <Options names={SCALARS} />
      </optgroup>
      <optgroup label="Relation to">
        <Options names={collections.toSorted()} />
      </optgroup>
      <optgroup label="Enums">
        <Options names={[...outline.enums.keys()]} />
        <option value={NEW_ENUM}>New enum…</option>
      </optgroup>
      {embedded.length > 0 && (
        <optgroup label="Embedded types">
          <Options names={embedded} />
        </optgroup>
      )}
    </>
  );
}

function RelationInputs({ form, place }: { form: Form<FieldValues>; place: FieldPlace }) {
  const owner = place.type.name;
  const { type, list, inverse, inverseList, onDelete } = form.values;
  const isManyToMany = list && (inverse === '' || inverseList);
  const [target, holder] = holdsReference(place, form.values) ? [type, owner] : [owner, type];
  return (
    <>
      <div class="sdl-pair">
        <TextInput label={`Inverse field in ${type}`} hint="Empty: none" {...form.bind('inverse')} />
        {inverse !== '' && (
          <Select
            label={`Each ${type} has`}
            value={inverseList ? 'many' : 'one'}
            onValue={value => form.set({ inverseList: value === 'many' })}
          >
            <option value="many">many of {owner}</option>
            <option value="one">one {owner}</option>
          </Select>
        )}
      </div>
      {(!isManyToMany || onDelete !== '') && (
        <Select label={`When the ${target} is deleted`} {...form.bind('onDelete')}>
          <option value="">{isManyToMany ? 'Delete its links' : 'Reject the delete (the default)'}</option>
          {onDelete === 'RESTRICT' && <option value="RESTRICT">Reject the delete</option>}
          <option value="CASCADE">Delete its {holder} records too</option>
          <option value="SET_NULL">Clear the reference</option>
        </Select>
      )}
    </>
  );
}

//! Beside the map and the text: the types of the draft, or the fields and rules of the chosen one. Each opens its form.

import type { ConstDirectiveNode } from 'graphql';
import { href } from '../../router';
import { counted } from '../../words';
import { COSTS } from './cost';
import type { FormRequest } from './forms/OpenForm';
import { ruleValues } from './forms/rule-values';
import { sourceOf } from './forms/splice';
import type { Card, Marked } from './map/diagram';
import { type DeclaredField, type DeclaredType, type Outline, rulesOf, wordsOf } from './outline';

/** The types that have a word in their name, and then those that have it in the name of a field. */
export function found({ types }: Outline, word: string): { type: DeclaredType; field?: string }[] {
  const has = ({ name }: { name: string }) => name.toLowerCase().includes(word.trim().toLowerCase());
  const all = [...types.values()].toSorted(
    (a, b) => Number(b.isCollection) - Number(a.isCollection) || a.name.localeCompare(b.name, 'en', { numeric: true }),
  );
  return [
    ...all.filter(has).map(type => ({ type })),
    ...all.flatMap(type => {
      const field = has(type) ? undefined : type.fields.find(has)?.name;
      return field ? [{ type, field }] : [];
    }),
  ];
}

function CostSign({ of }: { of: Marked | undefined }) {
  if (!of?.cost) return null;
  const { sign, name, tone } = COSTS[of.cost];
  return (
    <b class={tone} role="img" aria-label={name} title={name}>
      {sign}
    </b>
  );
}

interface ListProps {
  draft: Outline;
  cards: readonly Card[];
  search: string;
  recordsOf(card: Card): string;
  onChoose(name: string): void;
}

export function TypeList({ draft, cards, search, recordsOf, onChoose }: ListProps) {
  const byName = new Map(cards.map(card => [card.name, card]));
  const types = found(draft, search);
  if (types.length === 0)
    return <p class="pad muted">{search ? 'No collection or field has this in its name.' : 'No collections yet.'}</p>;
  return (
    <ul class="design-list design-types" aria-label="Collections">
      {types.map(({ type, field }) => {
        const card = byName.get(type.name);
        return (
          <li key={type.name}>
            <button type="button" onClick={() => onChoose(type.name)}>
              <span class="ellipsis">
                {type.name}
                {field && <span class="muted">.{field}</span>}
              </span>{' '}
              <CostSign of={card} /> <span class="design-end muted">{card ? recordsOf(card) : 'embedded'}</span>{' '}
              <small class="muted ellipsis">
                {[counted(type.fields.length, 'field'), type.node.description?.value].filter(Boolean).join(' · ')}
              </small>
            </button>
          </li>
        );
      })}
    </ul>
  );
}

interface TypeProps {
  type: DeclaredType;
  card?: Card;
  records: string;
  onBack(): void;
  onForm(request: FormRequest): void;
}

export function TypeDetails({ type, card, records, onBack, onForm }: TypeProps) {
  const { name } = type;
  const rows = new Map(card?.rows.map(row => [row.name, row]));
  const rules = [undefined, ...type.fields].flatMap(field =>
    rulesOf(field ?? type).map((rule, at) => ({ field, rule, at })),
  );
  const triggers = type.directives?.flatMap(one => (one.name.value === 'trigger' ? wordsOf(one, 'run') : [])) ?? [];
  return (
    <>
      <div class="design-head">
        <button type="button" class="ghost icon" aria-label="All collections" onClick={onBack}>
          ‹
        </button>
        <h2 class="ellipsis" tabIndex={-1}>
          {name}
        </h2>
        {card?.appliedName && <a href={href('data', card.appliedName)}>{records || 'Records'}</a>}
        <button
          type="button"
          class="plain design-end"
          aria-label={`Edit ${name}`}
          onClick={() => onForm({ kind: 'collection', type: name })}
        >
          Edit
        </button>
      </div>
      {type.node.description && <p class="design-note muted">{type.node.description.value}</p>}
      {triggers.length > 0 && (
        <p class="design-note muted">
          Its changes trigger <a href={href('functions')}>{triggers.join(', ')}</a>.
        </p>
      )}
      <div class="design-section">
        <h3>{counted(type.fields.length, 'field')}</h3>
        <button type="button" class="ghost" onClick={() => onForm({ kind: 'field', type: name })}>
          Add a field
        </button>
      </div>
      <ul class="design-list mono" aria-label="Fields">
        {type.fields.map(field => (
          <li key={field.name}>
            <button
              type="button"
              disabled={type.isCollection && field.name === 'id'}
              title={field.node.description?.value}
              onClick={() => onForm({ kind: 'field', type: name, field: field.name })}
            >
              <span class="ellipsis">{field.name}</span> <span class="type">{sourceOf(field.node.type)}</span>{' '}
              <CostSign of={rows.get(field.name)} />{' '}
              <span class="design-end muted ellipsis">
                {field.directives?.map(one => `@${one.name.value}`).join(' ')}
              </span>
            </button>
          </li>
        ))}
      </ul>
      {type.isCollection && (
        <>
          <div class="design-section">
            <h3>{rules.length > 0 ? counted(rules.length, 'rule') : 'No rules'}</h3>
            <button type="button" class="ghost" onClick={() => onForm({ kind: 'rule', type: name })}>
              Add a rule
            </button>
          </div>
          {rules.length === 0 && <p class="design-note muted">Only admins can read and write its records.</p>}
          <ul class="design-list design-rules" aria-label="Rules">
            {rules.map(({ field, rule, at }) => (
              <li key={`${field?.name} ${at}`}>
                <button
                  type="button"
                  onClick={() => onForm({ kind: 'rule', type: name, field: field?.name, rule: at })}
                >
                  <RuleText rule={rule} field={field} />
                </button>
              </li>
            ))}
          </ul>
        </>
      )}
    </>
  );
}

function RuleText({ rule, field }: { rule: ConstDirectiveNode; field?: DeclaredField }) {
  const { operations, roles, where, check } = ruleValues(rule);
  return (
    <span>
      <b>{roles || (field ? 'Every role' : 'user')}</b> may {operations.join(', ').toLowerCase()}{' '}
      {field && <code class="field">{field.name}</code>} {where && <code class="muted">where {where}</code>}{' '}
      {check && <code class="muted">check {check}</code>}
    </span>
  );
}

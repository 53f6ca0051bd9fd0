//! One condition of the filter, chosen from what the schema allows.

import { useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import type { Collection } from '../../collection';
import { type Anchor, Popover } from '../../ui/Popover';
import { type Condition, filterOf, type Operator, operandOf, type Subject } from './conditions';
import { ValueEditor } from './ValueEditor';
import { choicesOf } from './values';
import { addFilter } from './view';

interface Props {
  collection: Collection;
  subjects: readonly Subject[];
  at: Anchor;
  /** The field to begin with. */
  field?: string;
  /** The condition that is changed, and its index in the filter. */
  changed?: { condition: Condition; index: number };
  onClose(): void;
}

function begun(subject: Subject): Condition {
  const operator = subject.operators[0] as Operator;
  return { subject, operator, text: choicesOf(operandOf({ subject, operator }))[0] ?? '' };
}

export function ConditionForm({ collection, subjects, at, field, changed, onClose }: Props) {
  const [condition, setCondition] = useState(() => {
    const isWanted = ({ path }: Subject) => (field ? path.split('.')[0] === field : path !== 'id');
    return changed?.condition ?? begun(subjects.find(isWanted) ?? (subjects[0] as Subject));
  });
  const [fault, setFault] = useState('');
  const { subject, operator, text } = condition;
  const change = (next: Condition) => {
    setCondition(next);
    setFault('');
  };
  const apply = (event: SubmitEvent) => {
    event.preventDefault();
    try {
      addFilter(collection, filterOf(condition), changed?.index);
      onClose();
    } catch (error) {
      setFault(messageOf(error));
    }
  };
  return (
    <Popover label="Condition" at={at} onClose={onClose}>
      <form class="condition" onSubmit={apply}>
        <select
          aria-label="Field"
          value={subject.path}
          onChange={event => change(begun(subjects[event.currentTarget.selectedIndex] as Subject))}
        >
          {subjects.map(({ path }) => (
            <option key={path}>{path}</option>
          ))}
        </select>
        <select
          aria-label="Operator"
          value={operator.label}
          onChange={event =>
            change({ ...condition, operator: subject.operators[event.currentTarget.selectedIndex] as Operator })
          }
        >
          {subject.operators.map(({ label }) => (
            <option key={label}>{label}</option>
          ))}
        </select>
        {operator.flag === undefined && (
          <div class="whole" data-first={field || changed ? '' : undefined}>
            <ValueEditor
              key={subject.path}
              input={operandOf(condition)}
              cell={{ text, empty: text === '' }}
              label="Value"
              hint="Value"
              isOptional={false}
              faultId={fault && 'condition-fault'}
              onChange={cell => change({ ...condition, text: cell.text })}
            />
          </div>
        )}
        {fault && (
          <p id="condition-fault" class="bad whole" role="alert">
            {fault}
          </p>
        )}
        <button type="submit" class="run whole">
          Apply
        </button>
      </form>
    </Popover>
  );
}

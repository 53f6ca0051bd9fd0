//! The pane beside the map and the text: the types or the versions above, and the changes with Apply below.

import { useEffect, useState } from 'preact/hooks';
import type { PastSchema } from '../../api/admin';
import { named, Tabs } from '../../ui/Tabs';
import { Changes, type ChangesProps } from './Changes';
import { found, TypeDetails, TypeList } from './Design';
import type { FormRequest } from './forms/OpenForm';
import type { Card } from './map/diagram';
import { StagedFiles } from './StagedFiles';
import { Versions } from './Versions';

const TABS = named('Collections', 'Versions');

interface Props extends ChangesProps {
  cards: readonly Card[];
  chosen?: string;
  recordsOf(card: Card): string;
  onChoose(name: string | undefined): void;
  onForm(request: FormRequest): void;
  onPast(past: PastSchema): void;
}

export function Side({ draft, cards, chosen, recordsOf, onChoose, onForm, onPast, onFault, onText }: Props) {
  const [tab, setTab] = useState('Collections');
  const [search, setSearch] = useState('');
  useEffect(() => {
    if (chosen) setTab('Collections');
  }, [chosen]);
  const choose = (name: string) => {
    setSearch('');
    onChoose(name);
  };
  const type = search ? undefined : draft.types.get(chosen ?? '');
  const card = cards.find(one => one.name === chosen);
  return (
    <>
      <div class="bar">
        <Tabs label="Beside the schema" tabs={TABS} value={tab} onChange={setTab} />
        <input
          type="search"
          class="schema-find"
          aria-label="Find a collection or field"
          placeholder="Find"
          value={search}
          onInput={event => {
            setSearch(event.currentTarget.value);
            setTab('Collections');
          }}
          onKeyDown={event => {
            const first = event.key === 'Enter' && search ? found(draft, search)[0] : undefined;
            if (first) choose(first.type.name);
          }}
        />
      </div>
      {tab === 'Versions' ? (
        <Versions onOpen={onPast} />
      ) : (
        <div class="design" role="region" aria-label={type ? type.name : 'Types'} tabIndex={0}>
          <StagedFiles draft={draft} />
          {type ? (
            <TypeDetails
              key={type.name}
              type={type}
              card={card}
              records={card ? recordsOf(card) : ''}
              onBack={() => onChoose(undefined)}
              onForm={onForm}
            />
          ) : (
            <TypeList draft={draft} cards={cards} search={search} recordsOf={recordsOf} onChoose={choose} />
          )}
        </div>
      )}
      <Changes draft={draft} onFault={onFault} onText={onText} />
    </>
  );
}

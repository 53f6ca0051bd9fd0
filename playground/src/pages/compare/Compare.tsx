//! The Compare page: one collection as two users or roles see it, live. It only reads.

import { useState } from 'preact/hooks';
import { loadGrants, loadUsers } from '../../api/access';
import type { ViewAs } from '../../api/connection';
import { rolesOf } from '../../roles';
import { href, replace, route } from '../../router';
import { ViewDialog } from '../../shell/ViewAs';
import { collections, health, isEmpty } from '../../state/server';
import { useLoaded } from '../../ui/useLoaded';
import { RuleExamples } from '../access/RuleExamples';
import { FirstSteps } from '../FirstSteps';
import { tourOf } from '../query/tours';
import { loadApi } from './api';
import { Side } from './Side';
import { defaultCollection, defaultViews, parseView, textOfView } from './views';
import { Why } from './Why';
import '../access/rules.css';
import './compare.css';

async function loadChoices() {
  const [whole, grants, users] = await Promise.all([loadApi(), loadGrants(), loadUsers()]);
  return { whole, grants, users: users.rows.filter(user => !user.blocked).map(user => user.login ?? user.id) };
}

export default function Compare() {
  const { value, error } = useLoaded(loadChoices, [health.value?.schema.version]);
  if (isEmpty.value) return <FirstSteps />;
  if (!value) return <p class="empty">{error ?? 'Loading'}</p>;
  const { whole, grants, users } = value;
  const { rest, parameters } = route.value;
  const names = whole.collections.map(one => one.name);
  const name = names.includes(rest) ? rest : defaultCollection(names, grants);
  const collection = whole.collections.find(one => one.name === name);
  if (!collection || grants.length === 0) return <NoRules />;
  const defaults = defaultViews(users, grants);
  const views = {
    left: parseView(parameters.get('left')) ?? defaults[0],
    right: parseView(parameters.get('right')) ?? defaults[1],
  };
  const explained = parameters.get('why') ?? '';
  const show = (shown: string, { left, right }: typeof views, why = explained) =>
    replace('compare', shown, { left: textOfView(left), right: textOfView(right), ...(why && { why }) });
  return (
    <div class="page pane">
      <div class="bar wraps">
        <h1 class="compare-title">Compare</h1>
        <select aria-label="Collection" value={name} onChange={event => show(event.currentTarget.value, views)}>
          {names.map(one => (
            <option key={one}>{one}</option>
          ))}
        </select>
        <span class="grow muted optional">as two users or roles see it, live</span>
        <input
          key={explained}
          type="search"
          aria-label="Explain the access to a record"
          placeholder="Record id: why?"
          defaultValue={explained}
          onChange={event => show(collection.name, views, event.currentTarget.value.trim())}
        />
        <a href={href('access')}>All rules</a>
      </div>
      {users.length === 0 && grants.some(one => one.role === 'user') && <NoUsers />}
      <div class="compare">
        {(['left', 'right'] as const).map(side => (
          <section key={side} class="pane" aria-label={side === 'left' ? 'First view' : 'Second view'}>
            <ViewChoice
              view={views[side]}
              users={users}
              roles={[...new Set([...rolesOf(grants), 'admin'])]}
              onChoose={view => show(collection.name, { ...views, [side]: view })}
            />
            {explained && <Why key={`${explained} ${textOfView(views[side])}`} view={views[side]} id={explained} />}
            <Side
              key={`${name} ${textOfView(views[side])}`}
              view={views[side]}
              other={views[side === 'left' ? 'right' : 'left']}
              whole={whole}
              collection={collection}
              grants={grants}
              onExplain={id => show(collection.name, views, id)}
            />
          </section>
        ))}
      </div>
    </div>
  );
}

interface ChoiceProps {
  view: ViewAs;
  users: readonly string[];
  roles: readonly string[];
  onChoose(view: ViewAs): void;
}

function ViewChoice({ view, users, roles, onChoose }: ChoiceProps) {
  const [isAsking, setIsAsking] = useState(false);
  const options = (kind: ViewAs['kind'], label: string, names: readonly string[]) => {
    const all = [...new Set([...names, ...(view.kind === kind ? [view.name] : [])])];
    return (
      all.length > 0 && (
        <optgroup label={label}>
          {all.map(name => (
            <option key={name} value={textOfView({ kind, name })}>
              {name}
            </option>
          ))}
        </optgroup>
      )
    );
  };
  const choose = (chosen: ViewAs) => {
    setIsAsking(false);
    onChoose(chosen);
  };
  return (
    <div class="bar compare-view">
      <span class="compare-avatar" data-kind={view.kind} aria-hidden="true">
        {[...view.name][0]?.toUpperCase()}
      </span>
      <select
        aria-label="User or role"
        value={textOfView(view)}
        onChange={event => choose(parseView(event.currentTarget.value) ?? view)}
      >
        {options('user', 'Users', users)}
        {options('role', 'Roles', roles)}
      </select>
      <span class="grow muted">{view.kind}</span>
      <button type="button" class="ghost" onClick={() => setIsAsking(true)}>
        Other…
      </button>
      {isAsking && (
        <ViewDialog initial={view.kind} onChoose={choose} onClose={() => setIsAsking(false)}>
          This pane then follows its rules.
        </ViewDialog>
      )}
    </div>
  );
}

function NoUsers() {
  return (
    <p class="note">
      <span class="grow">Some rules are for signed-in users, but there is no active user.</span>
      {tourOf(collections.value) === 'todos' && (
        <a class="plain" href={href('query', '', { tour: 'users' })}>
          Add two users
        </a>
      )}
    </p>
  );
}

function NoRules() {
  return (
    <div class="sheet">
      <h1 class="unseen">Compare</h1>
      <div class="empty">
        <h2>This database has no access rules</h2>
        <p>
          Only admins can read it. Once a collection has <code>@access</code>, this page shows it as two users or roles
          see it, live, with the rule that admits each row.
        </p>
        <a class="run" href={href('schema')}>
          Add a rule
        </a>
      </div>
      <RuleExamples />
    </div>
  );
}

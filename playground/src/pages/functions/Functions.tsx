//! The Functions page: the applied module with what calls its exports, the log, and the jobs.
//! The address holds the section and a place in the module: `#/functions/module?line=3&column=9`.

import { loadJobStatus, loadLogic } from '../../api/functions';
import { replace, route } from '../../router';
import { health } from '../../state/server';
import { Tabs } from '../../ui/Tabs';
import { useLoaded } from '../../ui/useLoaded';
import { count } from '../../words';
import { Begin } from './Begin';
import { Jobs } from './Jobs';
import { Log } from './Log';
import { ModuleView } from './ModuleView';
import { PauseNote } from './PauseNote';
import { usePolled } from './usePolled';
import './functions.css';

const SECTIONS = [
  { id: 'module', name: 'Module' },
  { id: 'log', name: 'Log' },
  { id: 'jobs', name: 'Jobs' },
];

export default function Functions() {
  const section = SECTIONS.find(one => one.id === route.value.rest)?.id ?? 'module';
  const status = usePolled(loadJobStatus);
  const { value: logic, error } = useLoaded(loadLogic, [health.value?.schema.version]);
  const failed = status.value?.failed ?? 0;
  return (
    <div class="page pane functions">
      <h1 class="unseen">Functions</h1>
      <div class="bar">
        <Tabs label="Sections" tabs={SECTIONS} value={section} onChange={id => replace('functions', id)} />
        {failed > 0 && (
          <span class="badge" data-tone="bad">
            {count(failed)} failed
          </span>
        )}
      </div>
      {status.value?.paused && <PauseNote pause={status.value.paused} onChanged={status.reload} />}
      {section === 'log' && <Log />}
      {section === 'jobs' && <Jobs status={status} />}
      {section === 'module' && !logic && <p class={error ? 'empty bad' : 'empty'}>{error ?? 'Loading'}</p>}
      {section === 'module' &&
        logic &&
        (logic.functions ? <ModuleView sdl={logic.sdl} module={logic.functions} /> : <Begin />)}
    </div>
  );
}

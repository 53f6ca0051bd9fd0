// The list of channels. The URL's fragment names the open one.

import { useLive } from '@vivarium-db/client/react';
import { type SubmitEvent, useState, useSyncExternalStore } from 'react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { db } from './db';

const AllChannels = graphql(`
  subscription AllChannels {
    channels(orderBy: { name: ASC }, first: 1000) { nodes { name } }
  }
`);

const CreateChannel = graphql(`
  mutation CreateChannel($name: String!) {
    createChannel(data: { name: $name }) { channel { name } }
  }
`);

function onHashChange(listener: () => void) {
  addEventListener('hashchange', listener);
  return () => removeEventListener('hashchange', listener);
}

export const useChannel = () => useSyncExternalStore(onHashChange, () => location.hash.slice(1) || 'general');

export function Channels({ current }: { current: string }) {
  const { data, error } = useLive(db, AllChannels);
  const [newName, setNewName] = useState('');
  const report = useReport();

  function create(event: SubmitEvent) {
    event.preventDefault();
    db.request(CreateChannel, { name: newName }).then(({ createChannel }) => {
      location.hash = createChannel.channel.name;
      setNewName('');
    }, report);
  }

  return (
    <nav>
      <h2>Channels</h2>
      <ul>
        {data?.channels.nodes.map(({ name }) => (
          <li key={name}>
            <a href={`#${name}`} aria-current={name === current}>
              # {name}
            </a>
          </li>
        ))}
      </ul>
      {error && <p role="alert">{error.message}</p>}
      <form onSubmit={create}>
        <input
          aria-label="New channel"
          placeholder="+ new channel"
          value={newName}
          onChange={event => setNewName(event.target.value)}
        />
      </form>
    </nav>
  );
}

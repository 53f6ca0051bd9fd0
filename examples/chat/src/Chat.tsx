// The page of a signed-in user.

import { useLive } from '@vivarium-db/client/react';
import { graphql } from '../vivarium/graphql';
import { Channels, useChannel } from './Channels';
import { db } from './db';
import { Messages } from './Messages';
import { Online } from './Online';
import { Profile } from './Profile';
import { Status } from './Status';

const Me = graphql('subscription Me { me { id name email picture } }');

export function Chat() {
  const { data, error } = useLive(db, Me);
  const channel = useChannel();
  return (
    <div className="chat">
      <aside>
        <Channels current={channel} />
        <Online />
        <Profile me={data?.me} />
      </aside>
      <main>
        <header>
          <h1># {channel}</h1>
          <Status />
        </header>
        {error && <p role="alert">{error.message}</p>}
        {data?.me && <Messages key={channel} channel={channel} me={data.me} />}
      </main>
    </div>
  );
}

// The page of a signed-in user.

import { useLive } from '@vivarium-db/client/react';
import { graphql } from '../vivarium/graphql';
import { Channels, useChannel } from './Channels';
import { db } from './db';
import { Messages } from './Messages';
import { Online } from './Online';
import { Profile } from './Profile';
import { Status } from './Status';
import { Team } from './Team';
import { Teams, teamIn } from './Teams';

const Me = graphql('subscription Me { me { id name email picture { url } } }');

export function Chat() {
  const { data, error } = useLive(db, Me);
  const channel = useChannel();
  const team = teamIn(channel);
  return (
    <div className="chat">
      <aside>
        <Channels current={channel} />
        <Teams current={team} />
        <Online />
        <Profile me={data?.me} />
      </aside>
      <main>
        {!team && (
          <header>
            <h1># {channel}</h1>
            <Status />
          </header>
        )}
        {error && <p role="alert">{error.message}</p>}
        {data?.me && team && <Team key={team} id={team} me={data.me.id} />}
        {data?.me && !team && <Messages key={channel} channel={channel} me={data.me} />}
      </main>
    </div>
  );
}

// Shows the sign-in form or the chat. The session follows other tabs, and ends when the server revokes it.

import { useSession } from '@vivarium-db/client/react';
import { Alerts } from './Alerts';
import { Chat } from './Chat';
import { db } from './db';
import { MailReturn, ProviderReturn } from './Return';
import { SignIn } from './SignIn';

export function App() {
  const { user } = useSession(db);
  if (location.pathname === '/mail') return <MailReturn />;
  return (
    <Alerts>
      <ProviderReturn />
      {user ? <Chat key={user.id} /> : <SignIn />}
    </Alerts>
  );
}

// Shows the sign-in form or the chat. The session follows other tabs, and ends when the server revokes it.

import { useSession } from '@vivarium-db/client/react';
import { Alerts } from './Alerts';
import { Chat } from './Chat';
import { db } from './db';
import { SignIn } from './SignIn';

export function App() {
  const { user } = useSession(db);
  return <Alerts>{user ? <Chat key={user.id} /> : <SignIn />}</Alerts>;
}

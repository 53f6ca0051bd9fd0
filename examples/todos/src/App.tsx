//! Holds the session, and shows either the sign-in form or the list.

import { useCallback, useEffect, useMemo, useState } from 'react';
import { Provider } from 'urql';
import { SignIn } from './SignIn';
import { Todos } from './Todos';
import { createClient, endSession } from './vivarium';

const STORAGE_KEY = 'todos.token';

export function App() {
  const [token, setToken] = useState(() => localStorage.getItem(STORAGE_KEY));
  const [notice, setNotice] = useState('');
  const [offline, setOffline] = useState(false);

  const changeSession = useCallback((next: string | null, reason = '') => {
    if (next) localStorage.setItem(STORAGE_KEY, next);
    else localStorage.removeItem(STORAGE_KEY);
    setToken(next);
    setNotice(reason);
    setOffline(false);
  }, []);

  // Follows sign-ins and sign-outs in other tabs.
  useEffect(() => {
    const follow = () => setToken(localStorage.getItem(STORAGE_KEY));
    addEventListener('storage', follow);
    return () => removeEventListener('storage', follow);
  }, []);

  const client = useMemo(() => {
    const onSessionEnded = () => {
      // A sign-out closes the socket too, possibly after the next session has begun.
      if (localStorage.getItem(STORAGE_KEY) === token) changeSession(null, 'Your session has ended. Sign in again.');
    };
    return token && createClient(token, { onSessionEnded, onOffline: setOffline });
  }, [token, changeSession]);
  if (!token || !client) return <SignIn notice={notice} onSignedIn={changeSession} />;

  const signOut = () => {
    localStorage.removeItem(STORAGE_KEY);
    endSession(token).then(
      () => changeSession(null),
      (error: Error) => changeSession(null, `Signed out in this browser only. ${error.message}`),
    );
  };
  return (
    <Provider key={token} value={client}>
      <Todos offline={offline} onSignOut={signOut} />
    </Provider>
  );
}

// Shows why a write failed. A write can wait for the network, and so outlast the component that made it.

import { createContext, type ReactNode, use, useState } from 'react';

const Report = createContext<(error: Error) => void>(reportError);

export const useReport = () => use(Report);

export function Alerts({ children }: { children: ReactNode }) {
  const [error, setError] = useState<Error>();
  return (
    <Report value={setError}>
      {children}
      {error && (
        <p className="toast" role="alert">
          {error.message}
          <button type="button" onClick={() => setError(undefined)}>
            Close
          </button>
        </p>
      )}
    </Report>
  );
}

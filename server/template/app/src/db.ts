import { connect } from '@vivarium-db/client';

/** With `offline`, the last results and the writes of `db.write` outlast a reload. */
export const db = connect({ url: import.meta.env.VITE_VIVARIUM_URL, session: localStorage, offline: true });

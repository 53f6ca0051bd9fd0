import { connect } from '@vivarium-db/client';

export const db = connect({ url: import.meta.env.VITE_VIVARIUM_URL, session: localStorage });

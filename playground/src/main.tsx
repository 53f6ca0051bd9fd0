//! Starts the page.

import { render } from 'preact';
import { restoreConnection } from './api/connection';
import { App } from './app';
import { followHash } from './router';
import { followSystem } from './state/settings';
import './styles/tokens.css';
import './styles/base.css';
import './styles/shell.css';
import './styles/components.css';
import './styles/access.css';
import './styles/live.css';

restoreConnection();
followSystem();
followHash();
const root = document.getElementById('root');
if (root) render(<App />, root);

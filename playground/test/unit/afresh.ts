//! Runs before each file of tests, which share a process: none sees the modules, globals or clock of the one before.

import { vi } from 'vitest';

vi.resetModules();
vi.unstubAllGlobals();
vi.restoreAllMocks();
vi.useRealTimers();

import type { Routes } from '../http/route.ts';

export const CONSOLE_ROUTES: Routes = {};

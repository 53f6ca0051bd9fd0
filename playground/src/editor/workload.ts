//! The language of workloads: operations, with the simulator's directives.

import type { Extension } from '@codemirror/state';
import { EditorView } from '@codemirror/view';
import type { GraphQLSchema } from 'graphql';
import { getTokenAtPosition, list, ParseRules } from 'graphql-language-service';
import directives from '../../../simtests/src/application/file/directives.graphql?raw';
import { buildSchema, parseSdl } from '../catalog';
import { operationLanguage } from './graphql';
import { suggestionsAt } from './suggest';

// The library's grammar has no directives on variables, and would lose its place at the first @draw.
const variable = ParseRules.VariableDefinition;
if (Array.isArray(variable)) variable.push(list('Directive'));

/** Expressions and later steps read variables too, which only the simulator can tell. */
const UNUSED_VARIABLE = /^Variable "\$\w+" is never used/;

/** An admin's API with the directives. */
export const workloadSchema = (sdl: string): GraphQLSchema => buildSchema(parseSdl(`${sdl}\n${directives}`));

/** The library offers no directive on a variable. */
export const workloadSuggestionsAt: typeof suggestionsAt = (schema, text, at) => {
  const { state } = getTokenAtPosition(text, at as Parameters<typeof getTokenAtPosition>[1], 1);
  if (state.kind !== 'Directive' || state.prevState?.kind !== 'VariableDefinition')
    return suggestionsAt(schema, text, at);
  return [{ label: 'draw', info: schema.getDirective('draw')?.description ?? undefined }];
};

export const workloadLanguage = (): Extension => [
  operationLanguage({ suggest: workloadSuggestionsAt, ignored: UNUSED_VARIABLE }),
  // Directives make an operation's first line long, and stand at its end.
  EditorView.lineWrapping,
];

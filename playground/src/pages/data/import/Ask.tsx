//! What a file leaves open, with the answers that it can have.

import { useState } from 'preact/hooks';
import type { Question, ReadOptions } from '../../../api/files';
import { count } from '../../../words';
import { answered, type Choice, choicesOf, likely, NAMES } from '../question';

interface Props {
  question: Question;
  /** In place of those that the question's option has. */
  choices?: Choice[];
  say(options: ReadOptions): void;
}

export function Ask({ question, choices = choicesOf(question), say }: Props) {
  const [text, setText] = useState(() => likely(question));
  return (
    <form
      class="note warn-note"
      aria-label="Question"
      onSubmit={event => {
        event.preventDefault();
        say(answered(question, text));
      }}
    >
      <span class="whole" role="alert">
        {question.line !== null && <b>Line {count(question.line)}: </b>}
        {question.problem ?? question.message}
      </span>
      {choices.map(choice => (
        <button key={choice.name} type="button" class="plain" onClick={() => say(choice.options)}>
          {choice.name}
        </button>
      ))}
      {question.option && question.option !== 'columns' && (choices.length === 0 || question.option === 'encoding') && (
        <>
          <input
            aria-label={NAMES[question.option] ?? question.option}
            required={question.option === 'encoding'}
            value={text}
            onInput={event => setText(event.currentTarget.value)}
          />
          <button type="submit" class="plain">
            Use this {NAMES[question.option]?.toLowerCase() ?? 'value'}
          </button>
        </>
      )}
    </form>
  );
}

//! The form that is open. It names what it is about, and finds that in the draft as it is now.

import { text } from '../declared';
import { fieldIn, outlineOf, rulesOf } from '../outline';
import { CollectionForm } from './CollectionForm';
import { FieldForm } from './FieldForm';
import { RuleForm } from './RuleForm';
import type { FormProps } from './SdlForm';

/** Without `type`, `field` or `rule`, the form of that kind adds one. `rule` counts the rules of its type or field. */
export interface FormRequest {
  kind: 'collection' | 'field' | 'rule';
  type?: string;
  field?: string;
  rule?: number;
}

export function OpenForm({ request, ...props }: { request: FormRequest } & Omit<FormProps, 'outline'>) {
  const outline = outlineOf(text.value);
  if (!outline) return null;
  if (request.type === undefined) return <CollectionForm outline={outline} {...props} />;
  const type = outline.types.get(request.type);
  if (!type) return null;
  const field = fieldIn(type, request.field);
  switch (request.kind) {
    case 'collection':
      return <CollectionForm outline={outline} type={type} {...props} />;
    case 'field':
      return <FieldForm outline={outline} type={type} field={field} {...props} />;
    case 'rule':
      return (
        <RuleForm
          outline={outline}
          type={type}
          field={field}
          rule={rulesOf(field ?? type)[request.rule ?? -1]}
          {...props}
        />
      );
  }
}

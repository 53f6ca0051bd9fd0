//! How rules combine, and the ones that most schemas begin with.

const EXAMPLES = [
  { title: 'Everybody reads', rule: '@access(to: [READ], role: "public")' },
  {
    title: 'Users work on their own records',
    rule: '@access(to: [CREATE, READ, UPDATE, DELETE],\n  where: { owner: { id: { eq: "$user.id" } } })',
  },
  { title: 'A service with a key writes', rule: '@access(to: [CREATE, READ, UPDATE], role: "importer")' },
  { title: 'A field that users only read', rule: 'credit: Int @access(to: [READ])' },
];

export function RuleExamples() {
  return (
    <section class="card access-examples" aria-label="How rules work">
      <header>
        <h2>How rules work</h2>
      </header>
      <p class="muted">
        Access is denied by default, and rules add up: every caller has the role public, and every signed-in user the
        role user. The rules of a field apply on top of its collection's. Admins bypass all rules.
      </p>
      <dl>
        {EXAMPLES.map(({ title, rule }) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>
              <pre>{rule}</pre>
            </dd>
          </div>
        ))}
      </dl>
    </section>
  );
}

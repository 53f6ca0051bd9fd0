export async function openTicket({ draft }, tx) {
  const drawn = { token: tx.token(), priority: Math.floor(Math.random() * 1000), openedAt: new Date().toISOString() };
  const data = { title: draft.title, author: { connect: { id: tx.user.id } }, ...drawn };
  const { createTicket } = await tx.admin(`mutation ($data: TicketCreate!) { createTicket(data: $data) { ticket { id } } }`, { data });
  tx.send("pager", { json: drawn });
  return createTicket.ticket.id;
}

export async function waiting(_, tx) {
  return (await tx.run(`{ tickets { totalCount } }`)).tickets.totalCount;
}

export async function countTickets(changes, tx) {
  const n = changes.reduce((sum, { kind }) => sum + (kind === "CREATED" ? 1 : -1), 0);
  await tx.admin(`mutation ($n: Int!) { updateDesk(by: { name: "help" }, increment: { open: $n }) { __typename } }`, { n });
}

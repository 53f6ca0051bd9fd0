const from = "Guild <guild@example.com>";

export function sendMail({ to, kind, token }, tx) {
  tx.send("mail", { json: { from, to, subject: kind, text: token } });
}

export function invite({ to }, tx) {
  tx.send("mail", { json: { from, to, replyTo: "ada@example.com", subject: "Café", text: "Come", html: "<b>Come</b>" } });
  return true;
}

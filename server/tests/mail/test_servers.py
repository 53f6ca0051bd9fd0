"""Mail through real servers: Mailpit with both kinds of TLS, and aiosmtpd, which refuses at each step."""

import email
import email.policy
import json
import os
import unittest
from contextlib import ExitStack
from pathlib import Path

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from harness.graphql import connect
from harness.process import Failure, Server, free_port, output, temporary_folder
from harness.vivarium import Node

BINARY = Path(os.environ["VIVARIUM_BINARY"])
SCHEMA = """
type Note @collection { id: ID! text: String }
type Mutation { send(mail: String!): Boolean @function(role: "public") }"""
MODULE = "export function send({ mail }, tx) { tx.send('mail', { json: JSON.parse(mail) }); return true; }"
MAIL = {"from": "hello@example.com", "to": "ada@example.com", "subject": "Hello", "text": "Welcome"}


class Case(unittest.TestCase):
    def setUp(self):
        self.cleanup = self.enterContext(ExitStack())
        self.folder = temporary_folder(self.cleanup)

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def start_node(self, settings):
        config = self.write("config.toml", f"[functions.destinations.mail]\n{settings}")
        options = [f"--config={config}", f"--functions={self.write('app.js', MODULE)}"]
        return Node(self.cleanup, BINARY, temporary_folder(self.cleanup), SCHEMA, *options)

    def login(self, password):
        return f"user = 'shop'\npassword_file = '{self.write('password', password)}'\n"

    def send_test_mail(self, node):
        return output(*node.command_line("mail", "test", "--from", MAIL["from"], "--to", MAIL["to"]))

    def send(self, node, changes):
        node.query("mutation ($mail: String!) { send(mail: $mail) }", mail=json.dumps(MAIL | changes))


class Mailpit(Case):
    def start_mailpit(self, requirement):
        self.certificate = self.folder / "certificate.pem"
        key = self.folder / "key.pem"
        request = (
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost "
            "-addext subjectAltName=DNS:localhost -addext basicConstraints=critical,CA:FALSE"
        )
        output("openssl", *request.split(), "-out", self.certificate, "-keyout", key)

        self.mailpit = Server(self.folder / "mailpit")
        self.smtp_port = free_port()
        options = [
            f"--listen=127.0.0.1:{self.mailpit.port}",
            f"--smtp=127.0.0.1:{self.smtp_port}",
            f"--smtp-tls-cert={self.certificate}",
            f"--smtp-tls-key={key}",
            f"--smtp-auth-file={self.write('users', 'shop:secret')}",
            "--database=mail.db",
            "--disable-version-check",
            "--smtp-disable-rdns",
        ]
        self.cleanup.callback(self.mailpit.stop)
        self.mailpit.spawn(["mailpit", requirement, *options], {})
        self.mailpit.wait_until(lambda: self.get("messages"))

    def get(self, path):
        with connect(self.mailpit) as connection:
            connection.request("GET", f"/api/v1/{path}")
            return json.load(connection.getresponse())

    def check(self, scheme):
        url = f"url = '{scheme}://localhost:{self.smtp_port}'\n"
        trusted = f"{url}ca_file = '{self.certificate}'\n"
        for settings, reason in [
            (trusted + self.login("wrong"), "SMTP 535"),
            (url, "certificate" if scheme == "smtps" else "SMTP 530"),
        ]:
            with self.assertRaisesRegex(Failure, reason):
                self.send_test_mail(self.start_node(settings))

        node = self.start_node(trusted + self.login("secret"))
        self.assertIn("SMTP 250", self.send_test_mail(node))
        self.send(node, {"subject": "Grüße", "html": "<b>Welcome</b>", "replyTo": "Zoë <help@example.com>"})
        self.mailpit.wait_until(lambda: self.get("messages")["total"] == 2)

        [summary] = [each for each in self.get("messages")["messages"] if each["Subject"] == "Grüße"]
        mail = self.get(f"message/{summary['ID']}")
        self.assertEqual([mail["Text"].strip(), mail["HTML"].strip()], ["Welcome", "<b>Welcome</b>"])
        self.assertEqual(mail["To"], [{"Name": "", "Address": MAIL["to"]}])
        self.assertEqual(mail["ReplyTo"], [{"Name": "Zoë", "Address": "help@example.com"}])

    def test_tls_from_the_start(self):
        self.start_mailpit("--smtp-require-tls")
        self.check("smtps")

    def test_starttls(self):
        self.start_mailpit("--smtp-require-starttls")
        self.check("smtp")


class Mailbox:
    """The handler of aiosmtpd. It gives `refusal` at the command `step`."""

    def __init__(self):
        self.step = ""
        self.refusal = ""
        self.envelopes = []

    def reply(self, step):
        return self.refusal if step == self.step else "250 OK"

    def authenticate(self, server, session, envelope, mechanism, login):
        if self.step == "AUTH":
            return AuthResult(success=False, handled=False, message=self.refusal)
        return AuthResult(success=(login.login, login.password) == (b"shop", b"secret"), handled=False)

    async def handle_MAIL(self, server, session, envelope, address, options):
        envelope.mail_from = address
        return self.reply("MAIL")

    async def handle_RCPT(self, server, session, envelope, address, options):
        envelope.rcpt_tos.append(address)
        return self.reply("RCPT")

    async def handle_DATA(self, server, session, envelope):
        if self.step != "DATA":
            self.envelopes.append(envelope)
        return self.reply("DATA")


class Aiosmtpd(Case):
    def setUp(self):
        super().setUp()
        self.mailbox = Mailbox()
        # Mailpit is asked for PLAIN.
        login = {"authenticator": self.mailbox.authenticate, "auth_exclude_mechanism": ["PLAIN"]}
        server = Controller(self.mailbox, "127.0.0.1", free_port(), auth_require_tls=False, **login)
        server.start()
        self.cleanup.callback(server.stop)
        self.node = self.start_node(f"url = 'smtp://127.0.0.1:{server.port}'\n{self.login('secret')}")

    def await_error(self, is_given_up):
        def failed():
            jobs = self.node.admin(f"{{ jobs(failed: {json.dumps(is_given_up)}) {{ id error }} }}")["jobs"]
            return [job for job in jobs if job["error"]]

        self.node.wait_until(failed)
        return failed()[0]

    def test_a_4xx_is_retried_and_a_5xx_is_given_up_at_each_step(self):
        for step in ["AUTH", "MAIL", "RCPT", "DATA"]:
            for code, is_final in [(451, False), (550, True)]:
                with self.subTest(step=step, code=code):
                    self.mailbox.step = step
                    self.mailbox.refusal = f"{code} not at {step}"
                    self.send(self.node, {})
                    job = self.await_error(is_final)
                    self.assertEqual(job["error"], f"The response was SMTP {code}: not at {step}")
                    self.assertEqual(self.mailbox.envelopes, [])

                    self.mailbox.step = ""
                    self.node.command("jobs", "retry", job["id"])
                    self.node.wait_until(lambda: not self.node.admin("{ jobs { id } }")["jobs"])
                    self.assertEqual(self.mailbox.envelopes.pop().rcpt_tos, [MAIL["to"]])

    def test_a_reader_gets_the_subject_and_the_text_as_they_were_given(self):
        for given in [
            "Grüße aus Köln 🌿 " * 9 + "end",
            "Hi\r\nBcc: eve@example.com\r\n\r\nanother body",
            "=?utf-8?q?looks_encoded?=",
            "x" * 1200,
            "one\n.\r\n.\r\nMAIL FROM:<eve@example.com>",
        ]:
            with self.subTest(given=given[:30]):
                self.send(self.node, {"subject": given, "text": given})
                self.node.wait_until(lambda: self.mailbox.envelopes)
                envelope = self.mailbox.envelopes.pop()
                mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
                self.assertEqual([envelope.rcpt_tos, mail["Bcc"], mail.defects], [[MAIL["to"]], None, []])
                self.assertEqual(mail["Subject"], given)
                self.assertEqual(mail.get_content().splitlines(), given.splitlines())
